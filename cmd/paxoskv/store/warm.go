package store

// Most of a short command's time goes to two loads that miss the caches: its slot, and the key
// behind that. The processor waits for many loads at once if nothing depends on them. So the store
// loads the slots of a request's keys in one go, then the keys, before it runs the commands.

// The commands of a request for which that pays, and whose memory stays in the first cache.
const (
	leastWarmed = 4
	mostWarmed  = 64
)

// warm loads what the commands will probably read: their first argument is mostly a key. It changes
// nothing. The caller keeps the result, or the compiler would drop the loads.
func (t *keyTable) warm(commands [][][]byte) (sum uint64) {
	if len(commands) < leastWarmed {
		return 0
	}
	var keys [mostWarmed]struct {
		hash  uint64
		slots []slot
		at    int
	}
	n := 0
	for _, args := range commands[:min(len(commands), mostWarmed)] {
		if len(args) < 2 || len(args[1]) > mostPackedKey {
			continue
		}
		hash := hashOf(borrow(args[1]))
		if s, bits := t.leaf(hash); len(s.slots) > 0 && len(s.slots) <= mostSlots {
			keys[n].hash, keys[n].slots, keys[n].at = hash, s.slots, s.guess(hash, bits)
			n++
		}
	}
	for _, k := range keys[:n] {
		const line = 4 // slots in a cache line
		sum += k.slots[max(k.at-line/2, 0)].word + k.slots[min(k.at+line/2, len(k.slots)-1)].word
	}
	var found [mostWarmed]slot
	for i, k := range keys[:n] {
		if at := nearest(k.slots, k.hash, k.at); at < len(k.slots) && k.slots[at].hash() == k.hash {
			found[i] = k.slots[at]
		}
	}
	return sum + warmSlots(found[:n])
}

// warmSlots loads the keys of slots, which need not exist.
func warmSlots(slots []slot) (sum uint64) {
	for _, s := range slots {
		if p := s.packed(); p != nil {
			sum += uint64(p[0] + p[len(p)-1])
		} else if s.exists() {
			sum += s.entry().version
		}
	}
	return sum
}

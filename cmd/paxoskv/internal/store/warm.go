package store

// A short command spends most of its time on two cache misses: its slot, and the key it points to.
// The CPU overlaps independent loads, so the store prefetches all slots of a request and then all
// keys, before it runs the commands.

// Prefetching pays off from minWarmed commands on, and maxWarmed of them fit in the L1 cache.
const (
	minWarmed = 4
	maxWarmed = 64
)

// warm prefetches each command's first argument as a key. The caller must keep the result, or the
// compiler would drop the loads.
func (t *keyTable) warm(commands [][][]byte) (sum uint64) {
	if len(commands) < minWarmed {
		return 0
	}
	var keys [maxWarmed]struct {
		hash  uint64
		slots []slot
		at    int
	}
	n := 0
	for _, args := range commands[:min(len(commands), maxWarmed)] {
		if len(args) < 2 || len(args[1]) > maxPackedKey {
			continue
		}
		hash := hashOf(borrow(args[1]))
		if s, bits := t.leaf(hash); len(s.slots) > 0 && len(s.slots) <= maxSlots {
			keys[n].hash, keys[n].slots, keys[n].at = hash, s.slots, s.guess(hash, bits)
			n++
		}
	}
	for _, k := range keys[:n] {
		const line = 4 // slots in a cache line
		sum += k.slots[max(k.at-line/2, 0)].word + k.slots[min(k.at+line/2, len(k.slots)-1)].word
	}
	var found [maxWarmed]slot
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

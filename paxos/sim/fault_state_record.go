package sim

import (
	"bytes"
	"slices"
	"strings"

	"wirepaxos/paxos/cluster"
)

const (
	copiesHarmed = "copies of a state record that were harmed"
	recordsLost  = "state records that were lost"
)

// harmRecord damages one copy of a state record, deletes it, or puts an older one in its place.
// That must cost nothing, so it happens to any number of machines. Sometimes both copies are lost.
func (f *faults) harmRecord(r *random) {
	m := f.pickMachine(r)
	d, records := m.disk, m.disk.wholeRecords()
	if len(records) == 0 {
		return
	}
	if len(records) == len(m.ids) && r.percent(25) {
		f.loseRecords(m, records, r)
		return
	}
	record := pick(r, records...)
	path := record + pick(r, "1", "2")
	older := bytes.Clone(d.names[find(d.names, path)].file.written)
	f.after(r.below(100*ms), func() {
		if m.disk != d || !slices.Contains(d.wholeRecords(), record) {
			return
		}
		f.tally[copiesHarmed]++
		f.w.trace.event(m, "has a bad copy of a state record, %s", path)
		if file := d.names[find(d.names, path)].file; !bytes.Equal(file.written, older) {
			file.written, file.synced = older, bytes.Clone(older)
		} else {
			d.harm(path, r)
		}
		if m.up() && f.mayCrash(m) && r.percent(50) {
			f.crash(m)
			f.restart(m)
		}
	})
}

// loseRecords destroys both copies of a machine's records. That counts as a lost disk.
func (f *faults) loseRecords(m *machine, records []string, r *random) {
	if !m.up() || !m.disk.works() || m.has(cluster.Client) || !f.mayCrash(m) ||
		!f.mayLoseVotes(m) || m.has(cluster.Learner) && !f.otherLearner(m) {
		return
	}
	f.tally[recordsLost]++
	f.crash(m)
	f.loseVotes(m)
	f.w.trace.event(m, "loses its state records")
	for _, record := range records {
		m.disk.harm(record+"1", r)
		m.disk.harm(record+"2", r)
	}
	m.diskLost, m.diskFrom, m.disk.latest = true, f.w.now, nil
	clear(m.disk.saved[:])
	if !m.start() {
		f.restart(m)
	}
}

// wholeRecords returns the records whose copies are equal and durable, as paths without the number
// of the copy.
func (d *disk) wholeRecords() (records []string) {
	durable := func(path string) []byte {
		i, k := find(d.names, path), find(d.synced, path)
		if i < 0 || k < 0 || d.names[i].file != d.synced[k].file {
			return nil
		}
		return d.names[i].file.synced
	}
	for _, n := range d.synced {
		base, found := strings.CutSuffix(n.path, ".format-2")
		if !found {
			continue
		}
		first := durable(base + ".state-1")
		if len(first) > 0 && bytes.Equal(first, durable(base+".state-2")) {
			records = append(records, base+".state-")
		}
	}
	return records
}

// harm flips a bit of a file, empties it, or deletes it.
func (d *disk) harm(path string, r *random) {
	file := d.names[find(d.names, path)].file
	switch r.below(3) {
	case 0:
		file.written[r.below(int64(len(file.written)))] ^= 1 << r.below(8)
	case 1:
		file.written = nil
	default:
		is := func(n name) bool { return n.path == path }
		d.names, d.synced = slices.DeleteFunc(d.names, is), slices.DeleteFunc(d.synced, is)
	}
	file.synced = bytes.Clone(file.written)
}

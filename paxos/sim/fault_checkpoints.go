package sim

import (
	"bytes"

	"wirepaxos/paxos/wal"
)

const allCheckpointsHit = "rounds that damaged every checkpoint"

// attackCheckpoints tries one damage to the checkpoint of each disk. The logs before them are gone,
// so only parity keeps the state.
func (o *round) attackCheckpoints() {
	hits := 0
	for _, t := range o.disks {
		if !t.m.hasOneLog() || !t.before.IsShared() || t.m.disk.has(".damaged-") {
			continue
		}
		d := t.drawDamage(o.r, true)
		if d.kind != "" && o.try(t, &d) {
			hits++
			o.f.w.trace.event(t.m, "has %s at offset %d", d.kind, d.at)
		}
	}
	if hits == len(o.disks) {
		o.f.tally[allCheckpointsHit]++
	}
}

// ReadAt fails only if it touches the file's unreadable block.
func (f *fileReader) ReadAt(b []byte, at int64) (int, error) {
	if err := f.disk.attempt(opRead, f.path); err != nil {
		return 0, err
	}
	file := f.disk.names[find(f.disk.names, f.path)].file
	bad := int64(file.unreadable - 1)
	if bad >= 0 && at < bad+wal.BlockSize && bad < at+int64(len(b)) {
		return 0, f.disk.badBlock()
	}
	return bytes.NewReader(file.written).ReadAt(b, at)
}

func (f *fileReader) Close() error { return nil }

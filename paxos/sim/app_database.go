package sim

import (
	"io"
	"slices"

	"wirepaxos/paxos/replica"
)

// database is the part of a disk in which a diskLedger keeps its hashes.
type database struct {
	hashes []uint64 // never changed in place
	synced int      // so many of them survive a power cut
}

// crash keeps any number of the writes that were not synced.
func (d *database) crash(r *random) {
	if len(d.hashes) > d.synced {
		d.synced = int(r.between(int64(d.synced), int64(len(d.hashes))))
	}
	d.hashes = slices.Clip(d.hashes[:d.synced])
}

// diskLedger is a ledger whose state outlives its process. It implements replica.DiskMachine.
type diskLedger struct {
	*ledger
	db *database
}

func openDiskLedger(l *ledger) diskLedger {
	db := &l.v.disk.database
	l.hashes = slices.Clip(db.hashes)
	return diskLedger{l, db}
}

func (d diskLedger) Apply(c replica.Command) []byte {
	if c.Position != uint64(len(d.hashes)) {
		d.v.w.suite.Fail("database", "%v has %d commands, and gets that of position %d", d.v,
			len(d.hashes), c.Position)
	}
	result := d.ledger.Apply(c)
	d.db.hashes = d.hashes
	return result
}

func (d diskLedger) Restore(r io.Reader) error {
	err := d.ledger.Restore(r)
	*d.db = database{hashes: d.hashes}
	return err
}

func (d diskLedger) Sync() (position uint64, err error) {
	d.db.synced = len(d.db.hashes)
	return uint64(d.db.synced), nil
}

// Emitted implements replica.EmittingDiskMachine.
func (d diskLedger) Emitted() uint64 {
	if !d.emits() {
		return 0
	}
	return eventsOf(d.hashes)
}

func (diskLedger) Err() error { return nil }

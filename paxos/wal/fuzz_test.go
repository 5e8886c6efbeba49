package wal

import (
	"testing"

	"wirepaxos/internal/crc32c"
	"wirepaxos/paxos"
)

// A recovery finds a log, none, or damage, whatever the disk has. What it finds can be continued.
// With fix, the checksums of all group commits are right, so that the rest of their content is read
// too.
func FuzzRecover(f *testing.F) {
	m := newModel(nil, 1)
	for range 30 {
		m.step()
		m.write()
	}
	intact := m.disk
	f.Add([]byte{}, uint32(0), false)
	f.Add([]byte("WPLG"), uint32(3*BlockSize), false)
	f.Add([]byte{0xff, 0xff, 0xff, 0xff}, uint32(offLength), true)
	f.Add([]byte{9}, uint32(BlockSize+offFirst), true)
	f.Add([]byte{7}, uint32(BlockSize+headerSize), true)
	f.Add([]byte{0xff, 0xff}, uint32(BlockSize+headerSize+offDataLength), true)
	f.Fuzz(func(t *testing.T, patch []byte, at uint32, fix bool) {
		disk := intact.clone()
		segment, offset := 1+int(at)/m.cfg.Segment%2, int(at)%m.cfg.Segment
		copy(disk.segments[segment][offset:], patch)
		if b := disk.segments[segment]; fix {
			for block := 0; block < len(b); block += BlockSize {
				fixGroupCommit(b[block:])
			}
		}
		r, err := Recover(disk, m.cfg)
		if err != nil {
			return
		}
		_ = r.Torn()
		if err := r.Replay(func(*paxos.Record) error { return nil }); err != nil {
			t.Fatal(err)
		}
		l := r.Log()
		l.Append(vote(r.State().Low, []byte("x")), r.State().Low)
		for now := int64(0); l.Written() != l.Appended(); now += createAgainNs {
			op, ok := l.Next(now)
			if !ok {
				t.Fatal("it does not go on")
			}
			l.Done(now, op.Do(disk))
		}
		if _, err := Recover(disk, m.cfg); err != nil {
			t.Fatalf("continued, then: %v", err)
		}
	})
}

// fixGroupCommit recomputes the checksums of a group commit, if it has a length.
func fixGroupCommit(b []byte) {
	var h header
	if h.length = int(le.Uint32(b[offLength:])); h.length > len(b)-headerSize {
		return
	}
	le.PutUint32(b[offDataCheck:], crc32c.Update(0, b[headerSize:h.size()]))
	le.PutUint32(b[offCheck:], headerCheck(b))
}

package wal

import (
	"errors"
	"math"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

func TestScrubOfAReplacedCheckpoint(t *testing.T) {
	d := nodeDir{t, t.TempDir()}
	d.checkpoint(5, 3<<20)
	_, err := ScrubCheckpoint(d.path("n.checkpoint"), func(int) error {
		d.checkpoint(6, 10)
		return nil
	})
	d.must(err)
	d.checkpoint(7, 3<<20)
	stop, reads := errors.New("stop"), 0
	_, err = ScrubCheckpoint(d.path("n.checkpoint"), func(int) error { reads++; return stop })
	if !errors.Is(err, stop) || reads != 1 {
		t.Errorf("after %d reads: %v", reads, err)
	}
}

// A segment that is reused between the start of a scrub and its read is not damaged.
func TestScrubOfReusedSegments(t *testing.T) {
	d := nodeDir{t, t.TempDir()}
	s, files := d.sink("n")
	i := paxos.Instance(0)
	write := func() error {
		for range 30 {
			s.log.Append(vote(i, textOf(i)), max(i, 10)-10)
			d.must(s.Close())
			i++
		}
		return nil
	}
	d.must(write())
	found, err := s.log.Scrub(reusingStore{files, write}, func(int) error { return nil })
	if len(found) > 0 || err != nil || i == 30 {
		t.Errorf("%v, %v, after %d votes", found, err, i)
	}
}

type reusingStore struct {
	Store
	write func() error
}

func (s reusingStore) Read(segment int, b []byte) error {
	return errors.Join(s.write(), s.Store.Read(segment, b))
}

// All segments are deleted while votes go on. Renew brings them back, and loses no vote.
func TestRenewUnderLoad(t *testing.T) {
	d := nodeDir{t, t.TempDir()}
	s, files := d.sink("n")
	l, i := s.log, paxos.Instance(0)
	w := Start(l, files, false, func() {})
	d.remove("n.log-1")
	d.remove("n.log-2")
	d.must(w.Renew([]int{1, 2}, func(bool, bool) error {
		awaitRoom(t, l, w, outbox.LogSize(100))
		l.Append(vote(i, textOf(i)), max(i, 3)-3)
		if i++; i == math.MaxUint16 {
			return errors.New("it does not end")
		}
		return nil
	}))
	w.Stop()
	p, err := Inspect(d.dir, "n")
	if err != nil || p.Damage != nil || p.Until != i || p.Instances != int(i-p.Low) {
		t.Errorf("after %d votes: %+v: %v", i, p, err)
	}
}

package main

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/wal"
)

// Records that an acceptor's WAL reported as durable survive a power cut in the middle of a write.
func TestLog(t *testing.T) {
	torn := 0
	for seed := range 20 {
		l := acceptorLog{program: start(t, fmt.Sprintf("--seed=%d", seed))}
		for range 5 {
			l.recover()
			l.fill()
			l.do("cut")
			l.writer.Stop()
			l.store.Close()
		}
		torn += l.torn
		l.end()
	}
	if torn == 0 {
		t.Error("no write was torn")
	}
}

// acceptorLog is the log of an acceptor that accepts one instance after the other.
type acceptorLog struct {
	*program
	store  *wal.Files
	log    *wal.Log
	writer *wal.Writer
	last   paxos.Instance
	onDisk paxos.Instance // the last one that the log said to be on disk
	torn   int            // torn group commits that recovery truncated
}

var logConfig = wal.Config{Identity: wal.Identity{Cluster: 1, Group: 1, Node: 1}, Largest: 1000,
	Memory: 1 << 16, Segment: 1 << 19, Draw: rand.Uint64}

// valueOf returns the value of an instance.
func valueOf(i paxos.Instance) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%d ", i), logConfig.Largest)[:i%1000]
}

// recover begins the log or continues it, and checks what it has.
func (l *acceptorLog) recover() {
	var err error
	l.store, err = wal.OpenDir(l.dir, "acceptor", logConfig.Segment)
	l.must(err)
	r, err := wal.Recover(l.store, logConfig)
	if errors.Is(err, wal.ErrNone) && l.onDisk == 0 {
		l.log, err = wal.New(l.store, logConfig, paxos.LogState{})
		l.must(err)
	} else {
		l.must(err)
		l.last = r.State().Low - 1
		l.must(r.Replay(func(r *paxos.Record) error {
			l.last++
			if r.Instance != l.last || !bytes.Equal(r.Data, valueOf(l.last)) {
				return fmt.Errorf("%v, want instance %d", r, l.last)
			}
			return nil
		}))
		if l.last < l.onDisk {
			l.t.Fatalf("the log ends with instance %d, and %d was on disk", l.last, l.onDisk)
		}
		if r.Torn() != "" {
			l.torn++
		}
		l.log = r.Log()
	}
	l.writer = wal.Start(l.log, l.store, false, func() {})
}

// fill accepts some instances, lets the disk hang, accepts some more, and notes what is on disk.
func (l *acceptorLog) fill() {
	ends := map[paxos.Instance]uint64{}
	accept := func() {
		l.last++
		l.log.Append([]paxos.Record{{Kind: paxos.RecordAccept, Ballot: 1, Incarnation: 1,
			Instance: l.last, Data: valueOf(l.last)}}, max(l.last, 100)-99)
		ends[l.last] = l.log.Appended()
		l.writer.Wake()
	}
	for range rand.IntN(1000) {
		for l.log.Room() < logConfig.Memory/2 {
			runtime.Gosched()
		}
		accept()
	}
	l.do("hang")
	for l.log.Room() >= logConfig.Memory/4 {
		accept()
	}
	for i, end := range ends {
		if end <= l.log.Written() {
			l.onDisk = max(l.onDisk, i)
		}
	}
}

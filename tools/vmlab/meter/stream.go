package main

import (
	"context"
	"encoding/binary"
	"io"
	"slices"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/replica"
)

// In a point with a stream, the replicas apply each command on their loops and return a result.
// They are of the kind replica.Passive, since lockstep allows no goroutine.

// counter is a state machine that answers each command with its position.
type counter struct{ result [8]byte }

func (c *counter) IsShort([]byte) bool { return true }

func (c *counter) Apply(command replica.Command) []byte {
	binary.LittleEndian.PutUint64(c.result[:], command.Position)
	return c.result[:]
}

func (c *counter) Checkpoint() func(io.Writer) error { return func(io.Writer) error { return nil } }
func (c *counter) Restore(io.Reader) error           { return nil }

// openReplica opens a node with a counter. now is the virtual clock.
func (m *member) openReplica(spec node.Spec, now *paxos.Time) error {
	r, err := replica.NewPassive(spec.File, &counter{}, nil,
		func(client.SessionID, uint64, []byte) {})
	if err != nil {
		return err
	}
	r.ServeCalls(m.id)
	spec.Service = r.Service()
	spec.Guest = r.Share(func() int64 { return *now }, func() {})
	if err := m.openPlain(spec); err != nil {
		return err
	}
	r.Begin()
	m.cycle = func(now paxos.Time) int {
		r.Assist()
		return m.Loop().Turn(now)
	}
	return nil
}

// streamSender submits a batchLoad through a stream.
type streamSender struct {
	*replica.Stream
	load *batchLoad
}

func (s *streamSender) done(_ uint64, _ []byte, err error) {
	if err == nil {
		s.load.delivered++
	}
}

func (s *streamSender) cycle(now paxos.Time) int {
	for s.load.submitted < s.load.wanted {
		if taken, _ := s.Offer(0, s.load.value); !taken {
			break // if the stream has ended, the batch stalls
		}
		s.load.submitted++
	}
	return s.Cycle(now)
}

// dialStream adds the sender on a host. Meanwhile the replicas take turns on the real clock.
func (l *lockstep) dialStream(file *cluster.File, h *host) error {
	const pause, settling = 200 * time.Microsecond, 3 * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), startBound)
	defer cancel()
	s := &streamSender{load: &l.load}
	dialed := make(chan error)
	go func() {
		dialed <- h.inside(func() (err error) {
			s.Stream, err = replica.DialStream(ctx,
				replica.ClientConfig{File: file, KeyFile: keyFile, Interface: h.nic}, s.done)
			return err
		})
	}()
	// The stream learns the leader and the round trips from its first probes.
	for until := int64(0); until == 0 || l.now < until; time.Sleep(pause) {
		l.now = dataplane.Now()
		for _, m := range l.members {
			m.turn(l.now)
		}
		select {
		case err := <-dialed:
			if err != nil {
				return err
			}
			l.stream = s
			l.members = slices.Insert(l.members, 0, &member{cycle: s.cycle})
			until = dataplane.Now() + int64(settling)
		default:
		}
	}
	return nil
}

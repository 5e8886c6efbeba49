package paxos

import (
	"fmt"
	"runtime"
	"syscall"
	"testing"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/paxos/internal/core/session"
	"wirepaxos/paxos/internal/core/wire"
)

// Benchmarks of the work per message and per value, without ports and loops. Those of a receiver
// read the same round of frames again and again and reset the role after each: so they measure no
// writing of frames.

// cpuClock is the processor time of the process. On a shared machine it says more than wall time.
type cpuClock syscall.Rusage

// startCPU starts the clock. It collects garbage first, so that the set-up's is not collected
// later.
func startCPU() cpuClock {
	runtime.GC()
	return readCPU()
}

func readCPU() (c cpuClock) {
	syscall.Getrusage(syscall.RUSAGE_SELF, (*syscall.Rusage)(&c))
	return c
}

func (c cpuClock) report(b *testing.B, n float64) {
	now := readCPU()
	b.ReportMetric(float64(now.Utime.Nano()+now.Stime.Nano()-c.Utime.Nano()-c.Stime.Nano())/n,
		"cpu-ns/each")
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/n, "ns/each")
}

// timed measures a function that takes little more time than the loop around it.
func timed(b *testing.B, f func()) {
	const unrolled = 16
	cpu := startCPU()
	for b.Loop() {
		for range unrolled {
			f()
		}
	}
	cpu.report(b, float64(b.N)*unrolled)
}

// spent keeps the compiler from removing calls whose result is not used.
var spent uint32

const (
	speedValue = 64 // bytes, as in the design's figures
	speedRound = 1024
	speedMTU   = 1500
)

var speedMembers = Members{Acceptors: []NodeID{1, 2, 3}, Proposers: []NodeID{4},
	Learners: []NodeID{5}}

// speedAccepts returns frames with the Accepts of a round of instances, each with one value. The
// low watermark follows at a distance. The round is short enough to stay in the caches, like frames
// that a port has just received.
func speedAccepts(to NodeID, perFrame int) (frames [][]byte) {
	var w FrameWriter
	for i, all := 0, make([]byte, speedRound*(FrameHeaderSize+128)); i < speedRound; {
		w.Start(all, FrameHeader{Cluster: 7, Incarnation: 9, Group: 1, Sender: 4, Destination: to,
			Seat: FirstEpoch})
		for range perFrame {
			value := make([]byte, ValueOverhead+speedValue)
			PutValue(value, 0, &Value{Client: 9, Sequence: uint64(i + 1),
				Oldest: uint64(max(1, i-50)), Generation: 1, Node: 6,
				Data: make([]byte, speedValue)})
			w.Append(&Message{
				Kind: wire.KindAccept, Ballot: wire.MakeBallot(1, 4), Instance: Instance(i),
				Low: Instance(max(0, i-100)), Total: uint32(len(value)), Data: value,
			})
			i++
		}
		n := w.Finish()
		frames, all = append(frames, all[:n:n]), all[n:]
	}
	return frames
}

// speedDecode decodes a received frame as a node does.
func speedDecode(b *testing.B, in []Message, frame []byte) []Message {
	h, rest, drop := wire.ParseFrame(frame, 7, 1)
	for len(rest) > 0 && drop == DropNone {
		in = in[:len(in)+1]
		m := &in[len(in)-1]
		m.From = h.Sender
		m.To = h.Destination
		m.FromIncarnation = h.Incarnation
		m.FromSeat = h.Seat
		rest, drop = wire.Decode(rest, m)
	}
	if drop != DropNone {
		b.Fatal(drop)
	}
	return in
}

// speedWriter writes a role's messages as a node does: those to one destination share frames.
type speedWriter struct {
	w    [MaxNodes]FrameWriter
	open []NodeID
	out  [MaxNodes][][]byte // finished frames
	n    [MaxNodes]int      // of them
	one  bool               // one message a frame

	submit [1]Message
}

// newSpeedWriter allocates all frames in advance, so many to each node.
func newSpeedWriter(one bool, frames int) *speedWriter {
	s := &speedWriter{one: one, open: make([]NodeID, 0, 8*frames)}
	for id := range s.out[:7] {
		for range frames {
			s.out[id] = append(s.out[id], make([]byte, speedMTU))
		}
	}
	return s
}

func (s *speedWriter) write(b *testing.B, from NodeID, list []Message) {
	for i := range list {
		m := &list[i]
		w := &s.w[m.To]
		if w.Messages != 0 && w.Append(m) {
			if s.one {
				s.finish(m.To)
			}
			continue
		}
		if w.Messages != 0 {
			s.finish(m.To)
		}
		s.open = append(s.open, m.To)
		w.Start(s.out[m.To][s.n[m.To]][:speedMTU], FrameHeader{Cluster: 7, Incarnation: 1, Group: 1,
			Sender: from, Destination: m.To, Seat: FirstEpoch})
		if !w.Append(m) {
			b.Fatal("too long")
		}
		if s.one {
			s.finish(m.To)
		}
	}
}

func (s *speedWriter) finish(to NodeID) {
	f := &s.out[to][s.n[to]]
	*f = (*f)[:s.w[to].Finish()]
	s.n[to]++
	s.w[to] = FrameWriter{}
}

func (s *speedWriter) flush() {
	for _, id := range s.open {
		if s.w[id].Messages != 0 {
			s.finish(id)
		}
	}
	s.open = s.open[:0]
}

// BenchmarkAccept measures decoding an Accept, accepting it and writing the reply. The acceptor has
// no learners, so it replies to the proposer alone.
func BenchmarkAccept(b *testing.B) {
	for _, c := range []struct{ burst, perFrame int }{{1, 1}, {32, 1}, {32, 8},
		{256, 1}, {256, 8}} {
		b.Run(fmt.Sprintf("burst=%d/a-frame=%d", c.burst, c.perFrame), func(b *testing.B) {
			a := NewAcceptor(AcceptorConfig{
				ID: 1, Seat: FirstEpoch, Members: speedMembers, Window: speedRound,
				ValueBytes: 1 << 17, MTU: speedMTU, Aggregate: c.burst == 1 || c.perFrame > 1,
			})
			fresh := *a
			frames := speedAccepts(1, c.perFrame)
			out := NewOutbox()
			w := newSpeedWriter(c.perFrame == 1, c.burst)
			in := make([]Message, c.burst)
			b.ReportAllocs()
			cpu := startCPU()
			n, at := 0, 0
			for b.Loop() {
				if at == len(frames) {
					*a = fresh
					clear(a.slots)
					at = 0
				}
				in = in[:0]
				for len(in) < c.burst {
					in = speedDecode(b, in, frames[at])
					at++
				}
				out.Reset()
				a.Step(Time(n), in, out)
				w.n[4] = 0
				w.write(b, 1, out.After)
				w.flush()
				n += len(in)
			}
			cpu.report(b, float64(n))
			if a.Counters.Accepts != uint64(at*c.perFrame) || a.Counters.Again != 0 ||
				len(out.Now) != 0 || w.n[4] == 0 {
				b.Fatalf("something else was measured: %+v, %d of %d frames", a.Counters, at,
					len(frames))
			}
		})
	}
}

// BenchmarkAcceptorStep measures the acceptor's part of BenchmarkAccept.
func BenchmarkAcceptorStep(b *testing.B) {
	for _, burst := range []int{1, 32, 256} {
		b.Run(fmt.Sprintf("burst=%d", burst), func(b *testing.B) {
			a := NewAcceptor(AcceptorConfig{ID: 1, Seat: FirstEpoch, Members: speedMembers,
				Window: speedRound, ValueBytes: 1 << 17, MTU: speedMTU, Aggregate: true})
			fresh, out := *a, NewOutbox()
			all := make([]Message, 0, speedRound)
			for _, f := range speedAccepts(1, 8) {
				all = speedDecode(b, all, f)
			}
			n, at := 0, 0
			cpu := startCPU()
			for b.Loop() {
				if at == len(all) {
					*a = fresh
					clear(a.slots)
					at = 0
				}
				out.Reset()
				a.Step(Time(n), all[at:at+burst], out)
				at += burst
				n += burst
			}
			cpu.report(b, float64(n))
		})
	}
}

// BenchmarkLearner measures taking bursts of Accepts and the votes of three acceptors for them, and
// delivering the values.
func BenchmarkLearner(b *testing.B) {
	for _, burst := range []int{1, 32, 256} {
		b.Run(fmt.Sprintf("burst=%d", burst), func(b *testing.B) {
			l := NewLearner(LearnerConfig{
				ID: 5, Members: speedMembers, Window: speedRound, ValueBytes: 1 << 17,
				MTU: speedMTU, Lease: 1e9, Retry: 1e7, Repair: 1e7, Sessions: 16,
				Deliver: func(*Delivery) {},
			}, 0)
			openSession(l, 9)
			out := NewOutbox()
			l.Step(0, []Message{{Kind: wire.KindHi, From: 6, Flags: wire.FlagClient,
				FromIncarnation: 1, FromSeat: 1, LeaseMs: 600_000}}, out)
			session := *l.sessions.Of(9)
			all := make([]Message, 0, speedRound)
			for _, f := range speedAccepts(5, 8) {
				all = speedDecode(b, all, f)
			}
			in, votes := make([]Message, 0, burst+3), make([]byte, wire.AcceptedEntrySize)
			n, at := 0, 0
			b.ReportAllocs()
			cpu := startCPU()
			for b.Loop() {
				if at == len(all) {
					*l.sessions.Of(9) = session
					for i := range all {
						all[i].Instance += Instance(at)
					}
					at = 0
				}
				in = append(in[:0], all[at:at+burst]...)
				wire.PutAcceptedRange(votes,
					wire.AcceptedRange{First: Instance(n), Count: uint32(burst)})
				for _, id := range speedMembers.Acceptors {
					in = append(in, Message{Kind: wire.KindAccepted, FromSeat: 1, From: id,
						Ballot: wire.MakeBallot(1, 4), Data: votes})
				}
				out.Reset()
				l.Step(1, in, out)
				at += burst
				n += burst
			}
			cpu.report(b, float64(n))
			if l.Counters.Delivered != uint64(n) {
				b.Fatalf("%d of %d values delivered", l.Counters.Delivered, n)
			}
		})
	}
}

// BenchmarkProposer measures proposing a client's values to three acceptors and a learner, and
// counting the votes.
func BenchmarkProposer(b *testing.B) {
	for _, batch := range []BatchMode{BatchInstance, BatchFrame} {
		for _, perSubmit := range []int{1, 16} {
			b.Run(fmt.Sprintf("%v/submit=%d", batch, perSubmit), func(b *testing.B) {
				s := newSteady(b, perSubmit, speedValue, batch)
				for range 3 {
					s.cycle(b, false) // the votes for what is in flight
				}
				s.inbox[4] = s.inbox[4][:0]
				s.fill()
				submit := s.inbox[4][0]
				votes := make([]byte, wire.AcceptedEntrySize)
				out, in := s.outs[4], make([]Message, 0, 8)
				n := 0
				b.ReportAllocs()
				cpu := startCPU()
				for b.Loop() {
					s.now++
					out.Reset()
					from := s.proposer.window.Next()
					s.proposer.Step(s.now, append(in[:0], submit), out)
					wire.PutAcceptedRange(votes,
						wire.AcceptedRange{First: from,
							Count: uint32(s.proposer.window.Next() - from)})
					in = in[:0]
					for _, id := range s.members.Acceptors {
						in = append(in, Message{Kind: wire.KindAccepted, From: id,
							FromIncarnation: 1, FromSeat: 1, Ballot: s.proposer.window.Ballot(),
							Data: votes})
					}
					if s.proposer.window.Next()-s.proposer.window.Low() > 1<<11 {
						in = append(in, Message{Kind: wire.KindHi, Flags: wire.FlagUpdate, From: 5,
							FromIncarnation: 1, FromSeat: 1, Instance: s.proposer.window.Chosen(),
							LeaseMs: 600_000})
					}
					out.Reset()
					s.proposer.Step(s.now, in, out)
					n += perSubmit
				}
				cpu.report(b, float64(n))
				if s.proposer.Counters.Retries != 0 || s.proposer.Counters.Busy != 0 {
					b.Fatalf("%+v", s.proposer.Counters)
				}
			})
		}
	}
}

// BenchmarkApply measures the session table's work for a value, with several clients in turn.
func BenchmarkApply(b *testing.B) {
	for _, clients := range []int{1, 64, 4096} {
		b.Run(fmt.Sprintf("clients=%d", clients), func(b *testing.B) {
			t := session.NewTable(MaxSessions, wire.SessionIdle)
			token := make([]byte, wire.TokenSize)
			values := make([]Value, clients)
			for c := range values {
				open := Value{Client: ClientID(c)*0x9e3779b97f4a7c15 + 1,
					Kind: ValueOpen, Data: token}
				values[c] = Value{Client: open.Client, Generation: t.Change(&open, 0).Generation}
			}
			at, i := 0, Instance(0)
			timed(b, func() {
				v := &values[at]
				v.Sequence++
				v.Oldest = v.Sequence - min(v.Sequence-1, 500)
				if fresh, status := t.Apply(v, i); !fresh {
					b.Fatal(status)
				}
				i++
				if at++; at == len(values) {
					at = 0
				}
			})
		})
	}
}

// BenchmarkCodec measures decoding and encoding one message.
func BenchmarkCodec(b *testing.B) {
	ballot := wire.MakeBallot(1, 4)
	for _, c := range []struct {
		name string
		m    Message
	}{
		{"accept", Message{Kind: wire.KindAccept, Ballot: ballot, Total: 88,
			Data: make([]byte, 88)}},
		{"accepted", Message{Kind: wire.KindAccepted, FromSeat: 1, Ballot: ballot,
			Data: make([]byte, wire.AcceptedEntrySize)}},
		{"submit", Message{Kind: wire.KindSubmit, Data: make([]byte, 88)}},
		{"reply", Message{Kind: wire.KindReply, Data: make([]byte, wire.ReplyEntrySize)}},
	} {
		frame := frameOf(4, SetOf(1), c.m)
		b.Run("decode/"+c.name, func(b *testing.B) {
			var m Message
			timed(b, func() {
				if _, drop := wire.Decode(frame[FrameHeaderSize:], &m); drop != DropNone {
					b.Fatal(drop)
				}
			})
		})
		b.Run("append/"+c.name, func(b *testing.B) {
			var w FrameWriter
			w.Start(make([]byte, speedMTU), FrameHeader{})
			empty := w
			timed(b, func() {
				w = empty
				if !w.Append(&c.m) {
					b.Fatal("full")
				}
			})
		})
	}
}

// BenchmarkBatch measures writing and reading one value of a batch.
func BenchmarkBatch(b *testing.B) {
	v := Value{Client: 9, Sequence: 700, Oldest: 600, Generation: 1, Node: 6,
		Data: make([]byte, speedValue)}
	batch := make([]byte, ValueOverhead+speedValue)
	b.Run("put", func(b *testing.B) {
		timed(b, func() { spent += uint32(PutValue(batch, 0, &v)) })
	})
	b.Run("next", func(b *testing.B) {
		var got Value
		timed(b, func() {
			if _, ok := NextValue(batch, &got); !ok {
				b.Fatal("unreadable")
			}
		})
	})
}

// BenchmarkFrame measures what a frame costs besides its messages. The lengths are those of an
// Accepted of one range, an Accept of one value, and a full frame.
func BenchmarkFrame(b *testing.B) {
	h := FrameHeader{Cluster: 7, Incarnation: 9, Group: 1, Sender: 4, Destination: 1,
		Seat: FirstEpoch}
	for _, n := range []int{72, 168, speedMTU} {
		frame := frameOf(4, SetOf(1),
			Message{Kind: wire.KindSubmit,
				Data: make([]byte, min(n, benchMTU)-FrameHeaderSize-wire.MessageHeaderSize)})
		b.Run(fmt.Sprintf("parse/%d", n), func(b *testing.B) {
			timed(b, func() {
				if _, _, drop := wire.ParseFrame(frame, 7, 1); drop != DropNone {
					b.Fatal(drop)
				}
			})
		})
		b.Run(fmt.Sprintf("write/%d", n), func(b *testing.B) {
			var w, full FrameWriter
			full.Start(frame, h)
			full.Append(&Message{Kind: wire.KindSubmit,
				Data: frame[FrameHeaderSize+wire.MessageHeaderSize:]})
			timed(b, func() {
				w.Start(frame, h)
				full.Finish()
			})
		})
		b.Run(fmt.Sprintf("check/%d", n), func(b *testing.B) {
			timed(b, func() { spent += wire.FrameCheck(frame) })
		})
	}
}

// BenchmarkDigest measures the digest of a value, as a Promise lists it.
func BenchmarkDigest(b *testing.B) {
	for _, n := range []int{ValueOverhead + speedValue, speedMTU - AcceptOverhead} {
		value := make([]byte, n)
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			timed(b, func() { spent += uint32(xxhash.Sum64(value)) })
		})
	}
}

// framed is cycle for roles that exchange frames, as processes do.
func (s *steady) framed(b *testing.B, w *speedWriter) {
	const room = speedMTU - FrameHeaderSize - wire.MessageHeaderSize
	const perSubmit = room / (ValueOverhead + speedValue)
	s.fill()
	for rest := s.submit; len(rest) > 0; {
		n := min(len(rest), perSubmit*(ValueOverhead+speedValue))
		w.submit[0] = Message{Kind: wire.KindSubmit, To: 4, Data: rest[:n]}
		w.write(b, 6, w.submit[:])
		rest = rest[n:]
	}
	w.flush()
	s.now += 20_000
	step := func(id NodeID, r stepper) {
		in := s.inbox[id][:0]
		for _, f := range w.out[id][:w.n[id]] {
			in = speedDecode(b, in, f)
		}
		w.n[id] = 0
		if r == nil {
			return
		}
		out := s.outs[id]
		out.Reset()
		r.Step(s.now, in, out)
		w.write(b, id, out.Now)
		w.write(b, id, out.After)
		w.flush()
	}
	step(4, s.proposer)
	for i, id := range s.members.Acceptors {
		step(id, s.acceptors[i])
	}
	step(5, s.learner)
	step(6, nil)
}

// BenchmarkGroup measures a value's way through all roles of a group with three acceptors. With
// frames, every message passes the codec, as between processes; without, none does, as on one loop.
func BenchmarkGroup(b *testing.B) {
	for _, batch := range []BatchMode{BatchInstance, BatchFrame, BatchOff} {
		for _, frames := range []bool{false, true} {
			b.Run(fmt.Sprintf("%v/frames=%v", batch, frames), func(b *testing.B) {
				s := newSteady(b, 64, speedValue, batch)
				w := newSpeedWriter(batch == BatchOff, 1024)
				s.cycle(b, false) // the last votes are counted
				clear(s.inbox[4])
				s.inbox[4] = s.inbox[4][:0]
				before := s.learner.history.Values()
				b.ReportAllocs()
				cpu := startCPU()
				for b.Loop() {
					if frames {
						s.framed(b, w)
					} else {
						s.cycle(b, true)
					}
				}
				cpu.report(b, float64(s.learner.history.Values()-before))
				if s.learner.Counters.Repeats != 0 || s.proposer.Counters.Retries != 0 {
					b.Fatalf("something was lost: %d repeats, %d retries",
						s.learner.Counters.Repeats, s.proposer.Counters.Retries)
				}
			})
		}
	}
}

// BenchmarkSessions measures a value of one of many sessions, and a new session that replaces an
// old one in a full table.
func BenchmarkSessions(b *testing.B) {
	table := session.NewTable(MaxSessions, wire.SessionIdle)
	for c := range ClientID(MaxSessions) {
		table.Change(&Value{Client: c * 0x9e3779b9, Kind: ValueOpen,
			Data: make([]byte, wire.TokenSize)}, 0)
	}
	b.Run("value", func(b *testing.B) {
		cpu := startCPU()
		for i := range b.N {
			c := ClientID(i % MaxSessions)
			q := uint64(i/MaxSessions) + 1
			table.Apply(&Value{Client: c * 0x9e3779b9, Sequence: q, Oldest: q,
				Generation: uint32(c) + 1}, Instance(i))
		}
		cpu.report(b, float64(b.N))
	})
	b.Run("newcomer", func(b *testing.B) {
		cpu := startCPU()
		for i := range b.N {
			at := wire.SessionIdle * Instance(1+i)
			table.Change(&Value{Client: ClientID(i) << 40, Kind: ValueOpen,
				Data: make([]byte, wire.TokenSize)}, at)
		}
		cpu.report(b, float64(b.N))
	})
}

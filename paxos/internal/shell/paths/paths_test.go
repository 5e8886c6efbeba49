package paths

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"wirepaxos/paxos"
)

const (
	mtu   = 9000
	retry = 10
	there = paxos.NodeID(2)
)

var (
	small = paxos.Message{Kind: paxos.KindSubmit, Data: make([]byte, 100)}
	large = paxos.Message{Kind: paxos.KindSubmit, Data: make([]byte, 5000)}
	alone = paxos.FrameHeaderSize + paxos.EncodedSize(&large) // a frame with it
)

// testLink is a table, and a process behind a path.
type testLink struct {
	Table
	other   Table
	carries int // bytes of a frame; 0: the process answers nothing
	now     paxos.Time
	asked   int
}

func newLink(carries int) *testLink {
	l := &testLink{Table: NewTable(mtu, retry), other: NewTable(mtu, retry), carries: carries}
	l.now = 1000
	l.Watch(paxos.SetOf(there))
	l.Started(there)
	return l
}

// pass lets some retry times pass, with or without use for long frames.
func (l *testLink) pass(retries int, busy bool) {
	for range retries * retry {
		if l.now++; busy {
			l.Want(paxos.SetOf(there))
		}
		if l.now < l.Deadline() {
			continue
		}
		for id := l.Next(l.now); id != 0; id = l.Next(l.now) {
			long, short := l.Questions()
			l.Asked(l.now, id)
			l.asked++
			for _, m := range []paxos.Message{long, short} {
				if paxos.FrameHeaderSize+paxos.EncodedSize(&m) <= l.carries && l.other.Take(&m) {
					m.From = there
					l.Take(&m)
				}
			}
		}
	}
}

func (l *testLink) check(t *testing.T, when string, forSmall, forLarge int, narrow bool) {
	t.Helper()
	to := paxos.SetOf(there)
	if s, g := l.Room(to, &small), l.Room(to, &large); s != forSmall || g != forLarge ||
		l.Narrow(there) != narrow {
		t.Errorf("%s: room for a small message %d, for a large one %d, narrow: %v; want %d, %d, %v",
			when, s, g, l.Narrow(there), forSmall, forLarge, narrow)
	}
}

func TestPathShrinksAndGrows(t *testing.T) {
	l := newLink(mtu)
	l.check(t, "at first", ShortMTU, alone, false)
	l.pass(100, false)
	if l.check(t, "after an answer", mtu, mtu, false); l.asked != 1 || l.Deadline() != never {
		t.Errorf("an idle path was asked %d times, next at %d", l.asked, l.Deadline())
	}
	l.carries = mtu - 1
	l.Want(paxos.SetOf(there)) // one long frame is enough to find out
	l.pass(misses+1, false)
	l.check(t, "when it has shrunk", ShortMTU, 0, true)
	l.carries = mtu
	l.pass(slower, true)
	l.check(t, "when it has grown", mtu, mtu, false)
	l.Started(there)
	l.check(t, "after a restart there", ShortMTU, alone, false)
}

// A process of an earlier version answers nothing, and must never get fragments.
func TestSilentProcess(t *testing.T) {
	l := newLink(0)
	l.pass(100, false)
	l.check(t, "without an answer", ShortMTU, alone, false)
	if l.asked != misses+1 || l.Deadline() != never {
		t.Errorf("asked %d times, next at %d", l.asked, l.Deadline())
	}
	if l.pass(10*slower, true); l.asked > misses+1+10 {
		t.Errorf("asked %d times under load", l.asked)
	}
}

func TestProcessWithShorterFrames(t *testing.T) {
	l := newLink(mtu)
	l.other = NewTable(mtu-1, retry)
	l.pass(misses+1, false)
	l.check(t, "it takes less", ShortMTU, 0, true)
}

func TestUsualFramesNeedNoProof(t *testing.T) {
	table := NewTable(ethernetMTU, retry)
	table.Watch(paxos.SetOf(there))
	table.Started(there)
	table.Want(paxos.SetOf(there))
	if room := table.Room(paxos.SetOf(there), &small); room != ethernetMTU ||
		table.Deadline() != never {
		t.Errorf("room %d, a question at %d", room, table.Deadline())
	}
}

// cutAll returns the fragments of a message with random bytes, which they do not share with p.
func cutAll(p *Pieces, r *rand.Rand, from paxos.NodeID, size int) ([]byte, []paxos.Message) {
	var all []paxos.Message
	data := make([]byte, size)
	for i := range data {
		data[i] = byte(r.Uint32())
	}
	piece := p.Cut(&paxos.Message{Kind: paxos.KindSubmit, Data: data})
	for more := true; more; more = p.Next(&piece) {
		m := piece
		m.From, m.Data = from, bytes.Clone(piece.Data)
		all = append(all, m)
	}
	return data, all
}

// Pieces with the same numbers come mixed and twice, from two nodes and from two incarnations of
// one. Each message is joined once.
func TestPiecesInAnyOrder(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	receiver := NewPieces(paxos.MaxMTU)
	senders := []Pieces{NewPieces(paxos.MaxMTU), NewPieces(paxos.MaxMTU), NewPieces(paxos.MaxMTU)}
	for range 20 {
		var pieces []paxos.Message
		sent := map[string]bool{}
		sizes := []int{2*fragmentSize - 8, 2*fragmentSize - 7, 1<<16 - 9, 1400 + r.IntN(9000)}
		for _, size := range sizes {
			for i := range senders {
				data, all := cutAll(&senders[i], r, paxos.NodeID(1+i%2), size)
				for k := range all {
					all[k].FromIncarnation = paxos.Incarnation(1 + i/2)
				}
				sent[string(data)], pieces = true, append(append(pieces, all...), all...)
			}
		}
		r.Shuffle(len(pieces), func(i, k int) { pieces[i], pieces[k] = pieces[k], pieces[i] })
		for i := range pieces {
			encoded, ok := receiver.Join(&pieces[i])
			if !ok || paxos.FrameHeaderSize+paxos.EncodedSize(&pieces[i]) > ShortMTU {
				t.Fatalf("the piece at %d is wrong", pieces[i].Offset)
			}
			if encoded == nil {
				continue
			}
			var m paxos.Message
			_, drop := paxos.Decode(encoded, &m)
			if drop != paxos.DropNone || !sent[string(m.Data)] {
				t.Fatalf("joined %d bytes that were not sent, or twice (%v)", len(encoded), drop)
			}
			delete(sent, string(m.Data))
		}
		if receiver.Release(); len(sent) > 0 {
			t.Fatalf("%d messages were not joined", len(sent))
		}
	}
}

// A message that waits in an inbox is not overwritten, however many others begin.
func TestJoinedMessageStays(t *testing.T) {
	r, sender, receiver := rand.New(rand.NewPCG(1, 2)), NewPieces(mtu), NewPieces(mtu)
	data, all := cutAll(&sender, r, 1, 2000)
	receiver.Join(&all[0])
	encoded, _ := receiver.Join(&all[1])
	for range 3 * slots {
		_, all = cutAll(&sender, r, 1, 2000)
		receiver.Join(&all[0])
	}
	if !bytes.HasSuffix(encoded, data) {
		t.Error("it was overwritten")
	}
	if encoded, _ = receiver.Join(&all[1]); encoded == nil {
		t.Error("incomplete messages have kept the latest one out")
	}
}

func TestMalformedPieces(t *testing.T) {
	full := make([]byte, fragmentSize)
	for name, m := range map[string]paxos.Message{
		"too long for any frame": {Total: paxos.MaxMTU, Data: full},
		"empty":                  {},
		"past the end": {Offset: 2 * fragmentSize, Total: 2 * fragmentSize,
			Data: full},
		"between two pieces": {Offset: 1, Total: 3 * fragmentSize, Data: full},
		"short":              {Total: 3 * fragmentSize, Data: full[1:]},
		"a long last one":    {Offset: fragmentSize, Total: fragmentSize + 1, Data: full},
	} {
		for _, p := range []Pieces{NewPieces(mtu), NewPieces(ShortMTU)} {
			if _, ok := p.Join(&m); ok {
				t.Errorf("a piece is taken that is %s", name)
			}
		}
	}
}

func TestPiecesAllocateNothing(t *testing.T) {
	p, l := NewPieces(mtu), newLink(ShortMTU)
	if n := testing.AllocsPerRun(100, func() {
		piece := p.Cut(&large)
		for more := true; more; more = p.Next(&piece) {
			p.Join(&piece)
		}
		p.Release()
		l.now += slower * retry
		l.Want(paxos.SetOf(there))
		l.Asked(l.now, l.Next(l.now))
		l.Questions()
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

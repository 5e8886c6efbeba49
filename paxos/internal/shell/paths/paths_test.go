package paths

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

const mtu = 9000

var large = paxos.Message{Kind: wire.KindSubmit, Data: make([]byte, 5000)}

// cutAll returns the fragments of a message with random bytes, which they do not share with p.
func cutAll(p *Pieces, r *rand.Rand, from paxos.NodeID, size int) ([]byte, []paxos.Message) {
	var all []paxos.Message
	data := make([]byte, size)
	for i := range data {
		data[i] = byte(r.Uint32())
	}
	piece := p.Cut(&paxos.Message{Kind: wire.KindSubmit, Data: data})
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
	p := NewPieces(mtu)
	if n := testing.AllocsPerRun(100, func() {
		piece := p.Cut(&large)
		for more := true; more; more = p.Next(&piece) {
			p.Join(&piece)
		}
		p.Release()
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

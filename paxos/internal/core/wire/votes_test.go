package wire

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// vote is all that an Accepted says of one instance.
type vote struct {
	instance Instance
	ballot   Ballot
	position uint64
	flags    uint8
}

func appendVotes(all []vote, m *Message) []vote {
	for entry := range slices.Chunk(m.Data, AcceptedEntrySize) {
		r, _ := AcceptedRangeAt(entry)
		for i := range Instance(r.Count) {
			all = append(all, vote{r.First + i, m.Ballot, m.Sequence, m.Flags})
		}
	}
	return all
}

// The receiver of a frame reads exactly the votes that were cast, whether or not they were joined.
func TestExtendVotes(t *testing.T) {
	random, joined := rand.New(rand.NewPCG(1, 2)), 0
	seldom := func() int { return random.IntN(8) / 7 }
	for range 2000 {
		var w FrameWriter
		var cast, read []vote
		frame, next := make([]byte, 1500), Instance(10)
		w.Start(frame, FrameHeader{})
		for range 4 {
			m := Message{Kind: KindAccepted, Ballot: MakeBallot(1, NodeID(1+seldom())),
				Sequence: uint64(seldom()), Flags: uint8(seldom()),
				Data: make([]byte, (1+seldom())*AcceptedEntrySize)}
			for entry := range slices.Chunk(m.Data, AcceptedEntrySize) {
				gap := Instance(seldom() * (random.IntN(3) - 1))
				r := AcceptedRange{next + gap, uint32(1 + seldom())}
				PutAcceptedRange(entry, r)
				next = r.First + Instance(r.Count)
			}
			cast = appendVotes(cast, &m)
			if ExtendVotes(&w, &m) {
				joined++
			} else {
				w.Append(&m)
			}
		}
		for rest := frame[FrameHeaderSize:w.Finish()]; len(rest) > 0; {
			var m Message
			rest, _ = Decode(rest, &m)
			read = appendVotes(read, &m)
		}
		if !slices.Equal(read, cast) {
			t.Fatalf("cast %v\nread %v", cast, read)
		}
	}
	if joined == 0 {
		t.Error("no votes were joined")
	}
}

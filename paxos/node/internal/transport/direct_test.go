package transport

import (
	"math/rand/v2"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/node/internal/fakeport"
)

// Challenges, bootstrap frames and calls share one peer of the port. In whatever order a cycle
// sends them, and however full the burst is, each reaches its own address.
func TestUnknownAddressesShareOnePeer(t *testing.T) {
	const (
		challenge = 13
		question  = 14
		reply     = 15
		result    = 16
	)
	for seed := range uint64(40) {
		w := newInternet(t, 1, true, cluster.LinkUDP4)
		h := w.startAll()[1]
		h.AcceptBootstrap()
		h.AcceptCalls()
		asked := bootstrap.Write(make([]byte, bootstrap.FrameSize), bootstrap.Header{Group: 1},
			nil, h.guard)
		h.Port.Inject(asked, fakeport.Addr(reply))
		if in := new(Input); h.Poll(0) != 1 || h.NextFrame(in) != Bootstrap || !in.Unknown ||
			in.Source != fakeport.Addr(reply) {
			t.Fatalf("the question arrives as %+v", in)
		}
		h.routes[3].link.candidate.addr = fakeport.Addr(challenge)
		for len(h.ports[0].tx) < int(seed%2)*burst {
			h.Send(0, &paxos.Message{Kind: wire.KindTrimmed, To: 3})
			h.closeFrame(&h.tx.builders[0][3])
		}
		sends := []func(){
			func() { h.challenge(h.routes[3].link, nil) },
			func() { h.SendBootstrapTo(fakeport.Addr(question), bootstrap.Header{}, nil) },
			func() { h.ReplyBootstrap(bootstrap.Header{Answer: true}, nil) },
			func() { h.SendCall(fakeport.Addr(result), []byte("result")) },
		}
		for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(sends)) {
			sends[i]()
		}
		h.Flush()
		var reached []uint16
		h.Port.Take(func(frame []byte, to dataplane.Addr) {
			want := uint16(challenge)
			switch {
			case to == fakeport.Addr(3): // the present address is challenged too
				return
			case string(frame) == "result":
				want = result
			case bootstrap.Is(frame) && len(frame) == bootstrap.FrameSize:
				want = question
			case bootstrap.Is(frame):
				want = reply
			}
			if to == fakeport.Addr(want) {
				reached = append(reached, want)
			}
		})
		if len(reached) != len(sends) {
			t.Errorf("seed %d: only the frames for %v have reached their address", seed, reached)
		}
	}
}

// The results for one caller share a flush, and an address that a peer has is not asked twice.
func TestDirectFramesCostNoMoreThanNeeded(t *testing.T) {
	h := newInternet(t, 1, true, cluster.LinkUDP4).startAll()[1]
	h.FlushCalls()
	h.SendBootstrapTo(fakeport.Addr(2), bootstrap.Header{}, nil)
	for range 3 {
		h.SendCall(fakeport.Addr(16), []byte("result"))
	}
	h.FlushCalls()
	if len(h.Port.Targets) != 3 || h.Port.Flushes != 1 {
		t.Errorf("%d frames have left in %d flushes", len(h.Port.Targets), h.Port.Flushes)
	}
}

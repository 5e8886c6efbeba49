package client

import (
	"fmt"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// BenchmarkValue measures values from Submit to the Reply that answers them.
func BenchmarkValue(b *testing.B) {
	for _, burst := range []int{1, 64} {
		b.Run(fmt.Sprint("burst-", burst), func(b *testing.B) {
			cfg := rigConfig()
			cfg.Sessions, cfg.Outstanding = 1, burst
			now, out := paxos.Time(1e9), paxos.NewOutbox()
			c, err := New(cfg, now)
			if err != nil {
				b.Fatal(err)
			}
			step := func(in ...paxos.Message) {
				out.Reset()
				c.Step(now, in, out)
				c.End()
			}
			step()
			e := &c.sessions[0]
			step(paxos.Message{
				Kind: wire.KindSession, From: learnerA, Client: e.id, Token: e.own.token,
				Status: paxos.StatusOpened, Generation: 1, Sequence: 1,
			})
			value := make([]byte, 64)
			in := []paxos.Message{{Kind: wire.KindReply, From: learnerA}}
			b.ReportAllocs()
			for b.Loop() {
				out.Reset()
				c.Begin(now, out)
				first := e.next
				for range burst {
					if !c.Submit(0, value) {
						b.Fatal("a value was refused")
					}
				}
				c.End()
				in[0].Data = putReply(in[0].Data[:0], e.id, 1, first, uint32(burst),
					paxos.StatusDelivered)
				out.Reset()
				c.Step(now, in, out)
				c.End()
				if c.Open(0) != 0 {
					b.Fatal("a value is unanswered")
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*burst), "ns/value")
		})
	}
}

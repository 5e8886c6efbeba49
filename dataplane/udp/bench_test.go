package udp

import (
	"fmt"
	"net/netip"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/porttest"
)

// BenchmarkBurst measures frames between two sockets of the loopback interface, on one thread: the
// kernel delivers them within the sending call.
func BenchmarkBurst(b *testing.B) {
	for _, burst := range []int{1, 32} {
		for _, size := range []int{64, 1000} {
			b.Run(fmt.Sprintf("burst-%d/%d", burst, size), func(b *testing.B) {
				benchmarkBurst(b, size, burst)
			})
		}
	}
}

func benchmarkBurst(b *testing.B, size, burst int) {
	addrA, addrB := freshAddr(), freshAddr()
	from := mustOpen(b, Config{Listen: addrA, Peers: []netip.AddrPort{addrB}})
	to := mustOpen(b, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}})
	frames := make([]dataplane.Frame, burst)
	b.ReportAllocs()
	syscalls := func() uint64 { return from.counters.Syscalls() + to.counters.Syscalls() }
	before := syscalls()
	for b.Loop() {
		from.Alloc(frames)
		for i := range frames {
			frames[i].Peer, frames[i].Data = 0, frames[i].Data[:size]
		}
		from.TxBurst(frames)
		from.Flush()
		for got := 0; got < len(frames); {
			n := to.RxBurst(frames)
			to.Free(frames[:n])
			got += n
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*burst), "ns/frame")
	b.ReportMetric(float64(syscalls()-before)/float64(b.N), "syscalls/burst")
}

func BenchmarkTails(b *testing.B) {
	addrA, addrB := freshAddr(), freshAddr()
	porttest.BenchTails(b, &porttest.Pair{
		A: mustOpen(b, Config{Listen: addrA, Peers: []netip.AddrPort{addrB}, MTU: 8972}),
		B: mustOpen(b, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}, MTU: 8972}),
	}, 256, 512, 1000, 2048, 4096, 8800)
}

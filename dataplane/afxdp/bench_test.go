//go:build system || long

package afxdp

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/internal/topology"
)

// The benchmarks measure two spinning threads, each on a core of its own, over a veth pair in copy
// mode with a native program. There the sender's sendto runs the whole receive path of the other
// end, on the sender's core. They are run like this:
//
//	go test -tags system -run '^$' -bench . -benchtime 2s -count 5 ./dataplane/afxdp

// pin pins the calling thread to the n-th core that this process may use.
func pin(b testing.TB, n int) {
	b.Helper()
	cores, err := dataplane.Cores()
	must(b, err)
	if len(cores.Allowed) < 2 {
		b.Skip("needs two cores")
	}
	var set unix.CPUSet
	set.Set(topology.Choose(topology.Usable(cores, nil), topology.NoNode)[n])
	must(b, unix.SchedSetaffinity(0, &set))
}

// unpin lets the calling thread use all cores again.
func unpin(b testing.TB) {
	cores, err := dataplane.Cores()
	must(b, err)
	var set unix.CPUSet
	for _, c := range cores.Allowed {
		set.Set(c)
	}
	must(b, unix.SchedSetaffinity(0, &set))
}

// beside runs step in a loop on the second core until stop is called.
func beside(b testing.TB, step func()) (stop func()) {
	var done atomic.Bool
	pinned, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		// never unlocked: the thread ends with the goroutine, and its pinning with it
		runtime.LockOSThread()
		pin(b, 1)
		close(pinned)
		for !done.Load() {
			step()
		}
	}()
	select { // pin allocates, which must not count for the benchmark
	case <-pinned:
	case <-ended:
	}
	return func() { done.Store(true); <-ended }
}

func echo(p *Port) func() {
	var rx, tx [32]dataplane.Frame
	return func() {
		n := p.RxBurst(rx[:])
		if n == 0 {
			return
		}
		k := p.Alloc(tx[:n])
		for i := range tx[:k] {
			tx[i].Data, tx[i].Peer = tx[i].Data[:len(rx[i].Data)], rx[i].Peer
			copy(tx[i].Data, rx[i].Data)
		}
		p.Free(tx[p.TxBurst(tx[:k]):k])
		p.Free(rx[:n])
		p.Flush()
	}
}

// BenchmarkRoundTrip sends one frame at a time and waits for its echo.
func BenchmarkRoundTrip(b *testing.B) {
	for _, link := range []string{LinkEthernet, LinkUDP4} {
		for _, size := range []int{64, 1400} {
			b.Run(fmt.Sprintf("%s/%d", link, size), func(b *testing.B) {
				p, q := openPair(b, link)
				stop := beside(b, echo(q))
				defer stop()
				pin(b, 0)
				defer unpin(b)
				var one [1]dataplane.Frame
				times := hdrhistogram.New(1, int64(time.Second), 3) // ns
				lost := 0
				for b.Loop() {
					p.Alloc(one[:])
					one[0].Data, one[0].Peer = one[0].Data[:size], 0
					begin := time.Now()
					p.TxBurst(one[:])
					p.Flush()
					for p.RxBurst(one[:]) == 0 {
						if time.Since(begin) > time.Second {
							lost++
							break
						}
					}
					_ = times.RecordValue(int64(time.Since(begin))) // a lost frame is out of range
					p.Free(one[:])
				}
				b.ReportMetric(float64(times.ValueAtQuantile(50)), "p50-ns")
				b.ReportMetric(float64(times.ValueAtQuantile(99)), "p99-ns")
				if lost > 0 {
					b.Fatalf("%d frames lost", lost)
				}
			})
		}
	}
}

// BenchmarkOneWay sends frames as fast as possible and reports those that the receiver lost.
func BenchmarkOneWay(b *testing.B) {
	for _, link := range []string{LinkEthernet, LinkUDP4} {
		for _, size := range []int{64, 1400} {
			b.Run(fmt.Sprintf("%s/%d", link, size), func(b *testing.B) {
				p, q := openPair(b, link)
				var rx [64]dataplane.Frame
				stop := sync.OnceFunc(beside(b, func() { q.Free(rx[:q.RxBurst(rx[:])]) }))
				defer stop()
				pin(b, 0)
				defer unpin(b)
				var tx [32]dataplane.Frame
				for b.Loop() {
					n := p.Alloc(tx[:])
					for i := range tx[:n] {
						tx[i].Data, tx[i].Peer = tx[i].Data[:size], 0
					}
					p.Free(tx[p.TxBurst(tx[:n]):n])
					p.Flush()
				}
				elapsed := b.Elapsed().Seconds()
				stop()
				sent, got := p.Counters().TxFrames, q.Counters().RxFrames
				b.ReportMetric(float64(got)/elapsed, "frames/s")
				b.ReportMetric(100*float64(sent-got)/float64(sent), "%lost")
			})
		}
	}
}

// BenchmarkWindow keeps 32 frames in flight.
func BenchmarkWindow(b *testing.B) {
	p, q := openPair(b, LinkEthernet)
	stop := beside(b, echo(q))
	defer stop()
	pin(b, 0)
	defer unpin(b)
	var tx, rx [32]dataplane.Frame
	for b.Loop() {
		p.Alloc(tx[:])
		for i := range tx {
			tx[i].Data, tx[i].Peer = tx[i].Data[:64], 0
		}
		p.TxBurst(tx[:])
		p.Flush()
		begin := time.Now()
		for got := 0; got < len(tx); {
			n := p.RxBurst(rx[:])
			p.Free(rx[:n])
			got += n
			if n == 0 && time.Since(begin) > time.Second {
				b.Fatal("frames lost")
			}
		}
	}
	b.ReportMetric(float64(b.N)*32/b.Elapsed().Seconds(), "roundtrips/s")
}

// BenchmarkRings measures the port without a kernel: it receives bursts of 32 and answers each
// frame.
func BenchmarkRings(b *testing.B) {
	p, k := newFake(b)
	in := packet(b, make([]byte, 64))
	var rx, tx [32]dataplane.Frame
	b.ReportAllocs()
	for b.Loop() {
		for range rx {
			k.deliver(in)
		}
		n := p.RxBurst(rx[:])
		p.Alloc(tx[:n])
		for i := range tx[:n] {
			tx[i].Data, tx[i].Peer = tx[i].Data[:64], 0
		}
		p.TxBurst(tx[:n])
		p.Flush()
		p.Free(rx[:n])
		p.tx.consumer.Store(p.tx.producer.Load())
		for i := range n {
			p.comp.addresses[(p.comp.next+uint32(i))%fakeRing] = tx[i].Cell << p.cells.shift
		}
		p.comp.producer.Add(uint32(n))
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/32, "ns/frame")
}

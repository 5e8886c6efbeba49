//go:build system || long

package afxdp

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"wirepaxos/dataplane"
)

// ringBurst is how many entries the benchmarks of single rings move at a time. They play the
// kernel's side themselves.
const ringBurst = 32

func reportEntries(b *testing.B) {
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*ringBurst), "ns/entry")
}

func BenchmarkFillRing(b *testing.B) {
	p, _ := newFake(b)
	r := &p.fill
	b.ReportAllocs()
	for b.Loop() {
		for i := range uint64(ringBurst) {
			r.put(i * SmallCell)
		}
		r.publish()
		if r.needWakeup() {
			b.Fatal("nobody sleeps")
		}
	}
	reportEntries(b)
}

func BenchmarkCompletionRing(b *testing.B) {
	p, _ := newFake(b)
	r := &p.comp
	sum := uint64(0)
	b.ReportAllocs()
	for b.Loop() {
		r.producer.Add(ringBurst)
		n := r.ready()
		for i := range n {
			sum += r.at(i)
		}
		r.release(n)
	}
	reportEntries(b)
	if sum != 0 {
		b.Fatalf("addresses add up to %d: there are none but 0", sum)
	}
}

func BenchmarkRxRing(b *testing.B) {
	p, _ := newFake(b)
	r := &p.rx
	sum := uint64(0)
	b.ReportAllocs()
	for b.Loop() {
		r.producer.Add(ringBurst)
		n := r.ready(ringBurst)
		for i := range n {
			sum += r.at(i).Addr
		}
		r.release(n)
	}
	reportEntries(b)
	if sum != 0 {
		b.Fatalf("addresses add up to %d: there are none but 0", sum)
	}
}

func BenchmarkTxRing(b *testing.B) {
	p, _ := newFake(b)
	r := &p.tx
	b.ReportAllocs()
	for b.Loop() {
		n := r.space(ringBurst)
		for i := range n {
			r.put(uint64(i)*SmallCell, 64)
		}
		r.publish()
		r.consumer.Store(r.producer.Load())
	}
	reportEntries(b)
}

// BenchmarkPort receives a burst, sends one of the same lengths and takes its cells back. The test
// moves the kernel's indices; no byte is copied.
func BenchmarkPort(b *testing.B) {
	p, _ := newFake(b)
	in := packet(b, make([]byte, 64))
	for cell := range p.cells.state {
		copy(p.umem[cell<<p.cells.shift+rxHeadroom:], in)
	}
	var rx, tx [ringBurst]dataplane.Frame
	filled := uint32(0)
	b.ReportAllocs()
	for b.Loop() {
		at := p.rx.producer.Load()
		for i := range uint32(ringBurst) {
			p.rx.descriptors[(at+i)%fakeRing] = descriptor{Len: uint32(len(in)),
				Addr: p.fill.addresses[(filled+i)%fakeRing] + rxHeadroom}
		}
		filled += ringBurst
		p.rx.producer.Store(at + ringBurst)
		n := p.RxBurst(rx[:])
		if n != ringBurst || p.Alloc(tx[:]) != n {
			b.Fatalf("%d frames: %+v", n, p.counters)
		}
		for i := range tx {
			tx[i].Data, tx[i].Peer = tx[i].Data[:len(rx[i].Data)], 0
		}
		at = p.tx.next
		p.TxBurst(tx[:])
		p.tx.consumer.Store(p.tx.next)
		for i := range uint32(ringBurst) {
			p.comp.addresses[(at+i)%fakeRing] = p.tx.descriptors[(at+i)%fakeRing].Addr
		}
		p.comp.producer.Store(p.tx.next)
		p.Flush()
		p.Free(rx[:])
	}
	reportEntries(b)
}

// BenchmarkBurst sends frames over a veth pair on one thread. In copy mode the kernel delivers them
// within the kick.
func BenchmarkBurst(b *testing.B) {
	for _, burst := range []int{1, 32} {
		b.Run(fmt.Sprint("burst-", burst), func(b *testing.B) {
			from, to := openPair(b, LinkEthernet)
			frames := make([]dataplane.Frame, burst)
			b.ReportAllocs()
			before := from.Counters().Syscalls() + to.Counters().Syscalls()
			for b.Loop() {
				from.Alloc(frames)
				for i := range frames {
					frames[i].Peer, frames[i].Data = 0, frames[i].Data[:64]
				}
				from.TxBurst(frames)
				from.Flush()
				begin := time.Now()
				for got := 0; got < burst; {
					n := to.RxBurst(frames)
					to.Free(frames[:n])
					got += n
					if n == 0 {
						if time.Since(begin) > waitTimeout {
							b.Fatalf("%d of %d frames came", got, burst)
						}
						runtime.Gosched()
					}
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*burst), "ns/frame")
			b.ReportMetric(float64(from.Counters().Syscalls()+
				to.Counters().Syscalls()-before)/float64(b.N), "syscalls/burst")
		})
	}
}

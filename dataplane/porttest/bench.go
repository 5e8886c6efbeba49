package porttest

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/internal/sys"
)

// BenchTails compares the CPU time per frame of copying a payload and of attaching it as a
// scatter-gather buffer (a tail). For each length it reports the medians of alternating bursts. p.A
// must support scatter-gather. The link must deliver on the sender's thread and lose nothing.
func BenchTails(b *testing.B, p *Pair, lengths ...int) {
	memory, _ := p.A.(dataplane.Gatherer).Gather(func([]byte) {})
	if memory == nil {
		memory = make([]byte, TailBytes)
	}
	pattern(memory, 1)
	frames := make([]dataplane.Frame, longBurst)
	for _, length := range lengths {
		b.Run(fmt.Sprint(length), func(b *testing.B) {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			var copied, attached []int64
			for b.Loop() {
				copied = append(copied, timeBurst(p, frames, memory, length, false))
				attached = append(attached, timeBurst(p, frames, memory, length, true))
			}
			for unit, ns := range map[string][]int64{"ns/copied": copied, "ns/attached": attached} {
				slices.Sort(ns)
				b.ReportMetric(float64(ns[len(ns)/2])/longBurst, unit)
			}
		})
	}
}

// timeBurst returns the CPU time to send and receive a burst. Each pair of frames shares a payload,
// which is attached by scatter-gather if attach is set, and copied otherwise.
func timeBurst(p *Pair, frames []dataplane.Frame, memory []byte, length int, attach bool) int64 {
	const head = 150
	start := sys.ThreadCPUNs()
	port := p.A.(dataplane.Gatherer)
	frames = frames[:p.A.Alloc(frames)]
	for i := range frames {
		f, tail := &frames[i], memory[i/2*length:][:length]
		f.Peer, f.Data = p.AtoB, f.Data[:head]
		if attach {
			port.Attach(f, tail)
		} else {
			f.Data = append(f.Data, tail...)
		}
	}
	for left := p.A.TxBurst(frames); left > 0; {
		p.A.Flush()
		n := p.B.RxBurst(frames)
		p.B.Free(frames[:n])
		left -= n
	}
	return sys.ThreadCPUNs() - start
}

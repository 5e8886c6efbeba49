package simwire

import (
	"fmt"
	"math/bits"

	"wirepaxos/internal/splitmix"
)

// Faults are the faults injected on a link. PPM fields are probabilities in parts per million.
//
// A frame takes DelayNs, plus a random part of JitterNs. A frame in the tail (TailPPM) takes up to
// TailNs more, by a Pareto distribution: twice the time is half as likely. Jitter and tails reorder
// frames.
type Faults struct {
	DropPPM      uint32 // lost
	DuplicatePPM uint32 // sent twice, each copy with its own delay and damage
	CorruptPPM   uint32 // one to three bits or bytes changed, or the end cut off
	TailPPM      uint32
	DelayNs      int64
	JitterNs     int64
	TailNs       int64
	Longest      int // longer frames are lost, as behind a router with a smaller MTU; 0: no limit
}

const maxDelayNs = 1 << 40 // 18 minutes, for each part of a delay

func (f *Faults) check() {
	for _, ns := range []int64{f.DelayNs, f.JitterNs, f.TailNs} {
		if ns < 0 || ns > maxDelayNs {
			panic(fmt.Sprintf("simwire: %+v: a delay is from 0 to %d ns", *f, int64(maxDelayNs)))
		}
	}
}

// link goes one way, from one address to another.
type link struct {
	seed   uint64
	sent   uint64 // frames, so far
	cut    bool
	faults Faults
}

// link returns a link, and makes it if there is none.
func (n *Net) link(from, to Address) *link {
	f := n.nodes[from]
	for len(f.links) <= int(to) {
		f.links = append(f.links, nil)
	}
	if f.links[to] == nil {
		names := splitmix.Seed(f.name) ^ splitmix.Mix(splitmix.Seed(n.nodes[to].name))
		seed := splitmix.Mix(n.config.Seed ^ splitmix.Mix(names))
		f.links[to] = &link{seed: seed, faults: n.faults}
	}
	return f.links[to]
}

// SetFaults sets the faults of a link for frames sent from now on. It panics if a delay is negative
// or longer than 18 minutes.
func (n *Net) SetFaults(from, to Address, f Faults) {
	f.check()
	n.link(from, to).faults = f
}

// SetAllFaults is SetFaults for all links, present and future.
func (n *Net) SetAllFaults(f Faults) {
	f.check()
	n.faults = f
	n.eachLink(func(l *link) { l.faults = f })
}

// Cut makes a link lose all frames sent from now on. Those in flight still arrive. The opposite
// direction is another link.
func (n *Net) Cut(from, to Address) { n.link(from, to).cut = true }

// Heal undoes Cut.
func (n *Net) Heal(from, to Address) { n.link(from, to).cut = false }

// HealAll undoes every Cut.
func (n *Net) HealAll() { n.eachLink(func(l *link) { l.cut = false }) }

func (n *Net) eachLink(change func(l *link)) {
	for _, from := range n.nodes {
		for _, l := range from.links {
			if l != nil {
				change(l)
			}
		}
	}
}

// fate is the random seed of one copy of a frame. Hashed with an ask constant, it gives an
// independent random number for each decision.
type fate uint64

const (
	askDrop uint64 = iota
	askDuplicate
	askCorrupt
	askJitter
	askTail
	askTailLength
	askCopy   // derives the seed of the duplicate
	askDamage // this and the following numbers are for corrupt
)

// next returns the random seed of the link's next frame.
func (l *link) next() fate {
	l.sent++
	return fate(splitmix.Mix(l.seed + l.sent*splitmix.Golden))
}

func (x fate) random(question uint64) uint64 {
	return splitmix.Mix(uint64(x) + question*splitmix.Golden)
}

// below returns a uniform random number in [0, n) (Lemire, "Fast Random Integer Generation in an
// Interval", 2019, without the correction for large n).
func (x fate) below(question, n uint64) uint64 {
	high, _ := bits.Mul64(x.random(question), n)
	return high
}

// happens reports whether a fault that hits ppm frames in a million hits this one.
func (x fate) happens(question uint64, ppm uint32) bool {
	return ppm != 0 && x.below(question, 1_000_000) < uint64(ppm)
}

// tailShare is the ratio of TailNs to the minimum extra delay of a frame in the latency tail.
const tailShare = 1024

// delayNs returns how long the frame takes.
func (f *Faults) delayNs(x fate) int64 {
	ns := f.DelayNs
	if f.JitterNs > 0 {
		ns += int64(x.below(askJitter, uint64(f.JitterNs)+1))
	}
	if f.TailNs > 0 && x.happens(askTail, f.TailPPM) {
		shortest := max(uint64(f.TailNs)/tailShare, 1)
		ns += min(f.TailNs, int64(shortest<<32/(x.below(askTailLength, 1<<32)+1)))
	}
	return ns
}

// corrupt damages data in place and returns it, perhaps shorter but never empty. The result always
// differs.
func corrupt(data []byte, x fate) []byte {
	how := x.random(askDamage)
	if how%4 == 0 && len(data) > 1 {
		return data[:1+x.below(askDamage+1, uint64(len(data)-1))]
	}
	changes := 1 + how>>8%3
	for i, at := uint64(0), 0; i < changes && at < len(data); i++ {
		question := askDamage + 2 + 2*i // each change is after the last one, so none is undone
		at += int(x.below(question, uint64(len(data)-at)))
		if what := x.random(question + 1); how>>16%2 == 0 {
			data[at] ^= 1 << (what % 8)
		} else {
			data[at] ^= byte(1 + what%255)
		}
		at++
	}
	return data
}

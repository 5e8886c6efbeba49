package bench

import (
	"cmp"
	"slices"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/paxos"
)

// A pause is a time in which a value waited and none was answered. It exceeds twice the lowest
// latency by at least minPauseNs, so the round trip to a far cluster is no pause.
const minPauseNs = 10e6

// maxEvents bounds the pauses and the changes of leader that a timeline lists.
const maxEvents = 1000

// pauses finds the pauses of a load and the changes of its leader, as the client sees them. It
// belongs to the loop, and does not allocate.
type pauses struct {
	answeredAt paxos.Time // of the latest answer
	waitsSince paxos.Time // since when values have waited without an answer
	fastestNs  int64      // the lowest latency, also of the warm-up

	stepDue   paxos.Time // when the client's next step is due at the latest
	overdueNs int64      // by how much its steps were late since the latest answer

	longest  []Pause // in no order
	lengths  *hdrhistogram.Histogram
	totalNs  int64
	clientNs int64 // the part of totalNs in which the client did not run

	leader  paxos.NodeID
	leaders []LeaderChange
}

func newPauses() *pauses {
	return &pauses{fastestNs: highestNs, stepDue: never, lengths: newHistogram(),
		longest: make([]Pause, 0, maxEvents), leaders: make([]LeaderChange, 0, maxEvents)}
}

// step notes that the client runs now. If it was due much earlier, its process was stopped or had
// no core.
func (p *pauses) step(now paxos.Time) {
	if now-minPauseNs >= p.stepDue {
		p.overdueNs += now - p.stepDue
		p.stepDue = now
	}
}

// await notes that a value waits since began, while no other does.
func (p *pauses) await(began paxos.Time) { p.waitsSince = max(p.answeredAt, began) }

// answer notes the first answer of a step. The measurement begins at from.
func (p *pauses) answer(now, from paxos.Time, leader paxos.NodeID) {
	p.step(now)
	if pause, ok := p.until(now, from); ok {
		p.add(pause)
	}
	p.answeredAt, p.waitsSince = now, now
	p.overdueNs = 0
	changed := leader != p.leader && p.leader != 0
	if changed && now >= from && len(p.leaders) < maxEvents {
		p.leaders = append(p.leaders, LeaderChange{inSeconds(now - from), uint16(leader)})
	}
	p.leader = leader
}

// until returns the measured part of the present wait, if that wait is a pause.
func (p *pauses) until(now, from paxos.Time) (pause Pause, ok bool) {
	if now <= from || now-p.waitsSince < minPauseNs+2*p.fastestNs {
		return Pause{}, false
	}
	began := max(p.waitsSince, from)
	return Pause{AtS: inSeconds(began - from), Ms: float64(now-began) / 1e6,
		ClientMs: float64(min(p.overdueNs, now-began)) / 1e6}, true
}

func byLength(a, b Pause) int { return cmp.Compare(a.Ms, b.Ms) }

// add counts a pause. If the list is full, the shortest one leaves it.
func (p *pauses) add(pause Pause) {
	ns := min(int64(pause.Ms*1e6), highestNs)
	record(p.lengths, ns, 1)
	p.totalNs += ns
	p.clientNs += int64(pause.ClientMs * 1e6)
	if len(p.longest) < maxEvents {
		p.longest = append(p.longest, pause)
		return
	}
	if shortest := slices.MinFunc(p.longest, byLength); pause.Ms > shortest.Ms {
		p.longest[slices.Index(p.longest, shortest)] = pause
	}
}

// fill sets the pauses and the changes of leader of a timeline. In an outage, the wait that has not
// ended by now is one more pause.
func (p pauses) fill(t *Timeline, now, from paxos.Time, outage bool) {
	p.longest = slices.Clone(p.longest) // p is a copy, and the load may go on
	p.lengths = p.lengths.Clone()
	p.fastestNs = 0 // no distance explains an outage
	if pause, ok := p.until(now, from); ok && outage {
		pause.Unfinished = true
		p.add(pause)
	}
	slices.SortFunc(p.longest, func(a, b Pause) int { return cmp.Compare(a.AtS, b.AtS) })
	t.Pauses = p.longest
	t.Leaders = slices.Clone(p.leaders)
	t.PauseCount = p.lengths.TotalCount()
	t.PausedMs = float64(p.totalNs) / 1e6
	t.ClientMs = float64(p.clientNs) / 1e6
	if t.PauseCount > 0 {
		l := latencyOf(p.lengths)
		longest := slices.MaxFunc(p.longest, byLength).Ms // a histogram rounds up
		t.PauseMs = FailoverTimes{Min: l.Min / 1e3, Median: min(l.P50/1e3, longest),
			P90: min(l.P90/1e3, longest), Max: longest}
	}
}

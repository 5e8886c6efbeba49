package replica

import (
	"sync"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/internal/wait"
)

const (
	// overloaded is the diagnosis while commands wait for room in the backlog.
	overloaded = "commands arrive faster than the state machine applies them"
	// loopIsSilent takes the place of a diagnosis that does not come in time.
	loopIsSilent = "the loop of this replica does not answer"
)

// The wait for a diagnosis is counted in ticks, so a pause of the whole process uses up only one.
const (
	diagnosisTick  = 10 * time.Millisecond
	diagnosisTicks = 10
)

// diagnose adds to an error why nothing is applied.
func (r *Replica) diagnose(e *Error) {
	e.Diagnosis = r.diagnoses.get(r.askLoop)
	if e.Diagnosis != "" && e.Diagnosis != loopIsSilent {
		e.FullDisk = r.FullDisk() // the proposer knows only that its window is full
	}
}

// askLoop returns the loop's diagnosis. It waits as long as the loop does not answer.
func (r *Replica) askLoop() (text string) {
	r.process.Inspect(func() {
		client := r.process.Clients()[0]
		text = client.Trouble(r.queue.now)
		if !client.Stopped() {
			text = r.service.explain(text)
		}
		text = r.process.WithLinkFaults(dataplane.Now(), text)
	})
	return text
}

// diagnoses lets the calls that time out together share one question. The loop answers only one
// question in a cycle.
type diagnoses struct {
	mu     sync.Mutex
	latest *question
}

type question struct {
	answer   string
	answered chan struct{}
	settled  chan struct{} // closed when the question is answered or overdue
}

// get returns the answer of ask, or loopIsSilent. It joins a call of ask that is under way.
func (d *diagnoses) get(ask func() string) string {
	d.mu.Lock()
	if d.latest == nil || wait.Poll(d.latest.answered) {
		d.latest = &question{answered: make(chan struct{}), settled: make(chan struct{})}
		go d.latest.settle(ask)
	}
	q := d.latest
	d.mu.Unlock()
	<-q.settled
	if !wait.Poll(q.answered) {
		return loopIsSilent
	}
	return q.answer
}

func (q *question) settle(ask func() string) {
	defer close(q.settled)
	go func() {
		q.answer = ask()
		close(q.answered)
	}()
	for range diagnosisTicks {
		select {
		case <-q.answered:
			return
		case <-time.After(diagnosisTick):
		}
	}
}

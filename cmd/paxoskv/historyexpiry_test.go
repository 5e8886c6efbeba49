package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"wirepaxos/internal/tier"
)

// expiryHistory is the history of one key that expires again and again while clients read it.
// There is one writer, so the log is silent when the key's time ends.
type expiryHistory struct {
	*processes
	begun time.Time
	lives map[string]lifetime // by the key's value; they belong to the writer
	clock []clockSample       // likewise

	mu    sync.Mutex
	calls []porcupine.Operation // as in history
}

// lifetime is the time for which a value was set.
type lifetime struct {
	value    string
	minEnd   time.Duration // it may not expire before this time of the test
	deadline time.Duration // on the replicated clock; 0: the write got no answer
}

// clockSample is the replicated clock as a write has seen it, between two times of the test.
type clockSample struct{ shown, call, answer time.Duration }

// sight is the result of a read.
type sight struct {
	value  string // "": the key is gone
	answer time.Duration
}

// expiryModel is a register whose value may vanish once its time is over, and never returns.
var expiryModel = porcupine.Model{
	Init: func() any { return lifetime{} },
	Step: func(state, input, output any) (bool, any) {
		if written, isWrite := input.(lifetime); isWrite {
			return true, written
		}
		current, seen := state.(lifetime), output.(sight)
		if seen.value == "" {
			return seen.answer >= current.minEnd, lifetime{}
		}
		return seen.value == current.value, state
	},
}

// clockTTL is that of the key "clock". Its PTTL in a write tells the replicated clock.
const clockTTL = 1000 * time.Hour

func (h *expiryHistory) now() time.Duration { return time.Since(h.begun) }

func (h *expiryHistory) note(op porcupine.Operation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calls = append(h.calls, op)
}

func (h *expiryHistory) read(s *session, lines string) bool {
	call := h.now()
	reply, err := s.do(lines)
	if err == nil {
		h.note(porcupine.Operation{Input: "", Output: reply, Call: int64(call),
			Return: int64(h.now())})
	}
	return err == nil
}

// write gives the key a new value, and reports whether that was answered.
func (h *expiryHistory) write(s *session, ttl time.Duration) bool {
	call := h.now()
	l := lifetime{value: fmt.Sprint(len(h.lives) + 1), minEnd: call + ttl}
	reply, err := s.do(fmt.Sprintf(`EVAL "redis.call('SET','e',%s,'PX',%d) `+
		`return redis.call('PTTL','clock')" 0`, l.value, ttl.Milliseconds()))
	op := porcupine.Operation{Input: l.value, Call: int64(call), Return: unanswered}
	if err == nil {
		left, _ := strconv.Atoi(strings.TrimPrefix(reply, ":"))
		sample := clockSample{clockTTL - time.Duration(left)*time.Millisecond, call, h.now()}
		h.clock = append(h.clock, sample)
		l.deadline, op.Return = sample.shown+ttl, int64(sample.answer)
	}
	if err != errRefused {
		h.lives[l.value] = l
		h.note(op)
	}
	return err == nil
}

// expire lets the key expire some times. The next write comes before most ticks would remove it.
func (h *expiryHistory) expire(times, replica int) {
	s := h.client(replica)
	defer s.close()
	for range times {
		ttl := time.Duration(10+rand.N(50)) * time.Millisecond
		await(h.t, "a write is answered", func() bool { return h.write(s, ttl) })
		time.Sleep(ttl + 40*time.Millisecond)
	}
}

// startReaders reads at all replicas, on their event loops and outside, until stop is called.
func (h *expiryHistory) startReaders() (stop func()) {
	var stopped atomic.Bool
	var readers sync.WaitGroup
	for i := range h.replicas {
		for _, lines := range []string{"GET e", "MULTI\r\nGET e\r\nEXEC"} {
			readers.Go(func() {
				s := h.client(i)
				defer s.close()
				for ; !stopped.Load(); time.Sleep(rand.N(10 * time.Millisecond)) {
					h.read(s, lines)
				}
			})
		}
	}
	return func() {
		stopped.Store(true)
		readers.Wait()
	}
}

// pause stops a replica while the key expires. A read waits in its socket when it continues.
func (h *expiryHistory) pause(i int) {
	h.expire(1, i)
	h.replicas[i].Pause()
	h.expire(2, (i+1)%3)
	s := h.client(i)
	defer s.close()
	time.AfterFunc(5*time.Millisecond, h.replicas[i].Resume)
	h.read(s, "GET e")
	h.await(i)
}

// kill ends a replica, and starts it again when it has a backlog to catch up with.
func (h *expiryHistory) kill(i int) {
	h.replicas[i].Kill()
	s, backlog := h.client((i+1)%3), bulk{t: h.t, has: make([]int, 10)}
	defer s.close()
	await(h.t, "the old values are deleted", func() bool {
		_, err := s.do(`EVAL "for i=0,9 do redis.call('DEL','bulk'..i) end return 1" 0`)
		return err == nil
	})
	for range 50 {
		backlog.write(s)
	}
	h.expire(1, (i+1)%3)
	h.start(i)
	h.expire(3, (i+2)%3)
	h.await(i)
}

// check checks that the history is linearizable, and that no value has expired early.
func (h *expiryHistory) check() {
	calls, pending := settle(h.calls)
	for _, c := range pending { // it may have expired before anybody read it
		c.Return = math.MaxInt64
		calls = append(calls, c)
	}
	gone := 0
	for i := range calls {
		c := &calls[i]
		if c.Input != "" {
			c.Input = h.lives[c.Input.(string)]
			continue
		}
		value := c.Output.(string)
		c.Output = sight{value, time.Duration(c.Return)}
		if value == "" {
			gone++
		}
	}
	h.t.Logf("%d calls on %d values; %d found the key gone", len(calls), len(h.lives), gone)
	result := porcupine.CheckOperationsTimeout(expiryModel, calls, testTimeout)
	if result != porcupine.Ok {
		h.t.Errorf("no order was found that explains %d calls: %s", len(calls), result)
	}
}

// checkNoneIsLate checks that no read has found a value whose time was over when the read began.
// The replicated clock may stand still, but it never runs ahead. So each later sample gives a time
// that it had reached by then, however slow this machine is.
func (h *expiryHistory) checkNoneIsLate() {
	for _, c := range h.calls {
		value, isRead := c.Output.(string)
		deadline, call := h.lives[value].deadline, time.Duration(c.Call)
		if !isRead || deadline == 0 {
			continue
		}
		provesLate := func(s clockSample) bool {
			return s.call >= call && s.shown-(s.answer-call) > deadline+time.Millisecond
		}
		if i := slices.IndexFunc(h.clock, provesLate); i >= 0 {
			s := h.clock[i]
			h.t.Fatalf("value %s was read %v or more after its time", value,
				s.shown-(s.answer-call)-deadline)
		}
	}
}

// checkExpiryUnderFaults has each replica in turn, and so the leader too, paused and killed.
func checkExpiryUnderFaults(p *processes) {
	p.run(0, 1, 2)
	insist(p.t, p.address(0), fmt.Sprint("SET clock 1 PX ", clockTTL.Milliseconds()))
	h := &expiryHistory{processes: p, begun: time.Now(), lives: map[string]lifetime{}}
	stop := sync.OnceFunc(h.startReaders())
	defer stop()
	for i := range p.replicas {
		h.expire(2, i)
		h.pause(i)
		h.kill(i)
	}
	p.restart(0, 1, 2)
	h.expire(3, 0)
	stop()
	h.checkNoneIsLate()
	h.check()
}

// No key is seen after its time, or after anybody saw it gone, and none expires early.
func TestExpiryHistories(t *testing.T) {
	tier.System(t)
	t.Parallel()
	checkExpiryUnderFaults(newCluster(t, leaderTimeout))
}

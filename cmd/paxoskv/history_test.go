package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"wirepaxos/cmd/paxoskv/internal/kvtest"
)

// session is a client's connection to one replica.
type session struct {
	t       *testing.T
	address string
	conn    net.Conn // nil: none yet, or it was lost
	in      *bufio.Reader
	plain   bool // its steps are mostly common commands, so the loop serves it for longer
}

// errRefused means that a command was not applied. After any other error the outcome is unknown.
var errRefused = errors.New("not applied")

// isRefusal reports whether a reply says that the replica has no quorum, or has just started.
func isRefusal(reply string) bool {
	return strings.HasPrefix(reply, "-CLUSTERDOWN ") || strings.HasPrefix(reply, "-LOADING ")
}

// do sends lines in one burst and returns the reply to the last.
func (s *session) do(lines string) (reply string, err error) {
	if s.conn == nil {
		s.conn, err = net.Dial("tcp", s.address)
		if err != nil {
			s.conn = nil
			return "", errRefused
		}
		s.in = bufio.NewReader(s.conn)
	}
	_ = s.conn.SetDeadline(time.Now().Add(testTimeout))
	_, err = fmt.Fprint(s.conn, lines+"\r\n")
	for i := 0; i <= strings.Count(lines, "\r\n") && err == nil; i++ {
		_, reply, err = kvtest.ReadReply(s.in)
	}
	switch {
	case err != nil:
		if slow, ok := err.(net.Error); ok && slow.Timeout() {
			s.t.Errorf("%q: no reply in time", lines)
		}
		s.conn.Close()
		s.conn = nil
	case isRefusal(reply):
		err = errRefused
	case strings.HasPrefix(reply, "-"):
		s.t.Errorf("%q: %s", lines, reply)
		err = errRefused
	}
	return reply, err
}

// registers are written and read as a whole. The last is two keys and a transaction.
var registers = []struct{ write, read, shows string }{
	{"SET a %d", "GET a", "%d"},
	{"SET b %d", "GET b", "%d"},
	{"MULTI\r\nSET c %d\r\nSET d %[1]d\r\nEXEC", "MULTI\r\nGET c\r\nGET d\r\nEXEC", "%d %[1]d"},
}

// registerModel is a register for porcupine. A call's input is what it writes, or "" for a read.
var registerModel = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		if input != "" {
			return true, input
		}
		return output == state, state
	},
}

// history is what clients did and saw.
type history struct {
	t     *testing.T
	begun time.Time

	written   atomic.Int64 // the last number
	mu        sync.Mutex
	calls     [3][]porcupine.Operation // of each register
	counted   map[string]bool          // replies to INCR
	uncounted int                      // INCRs with an unknown outcome
	held      []span
}

// span is an interval in which a client held the lock.
type span struct{ from, to time.Duration }

func (h *history) now() time.Duration { return time.Since(h.begun) }

// step does something at random.
func (h *history) step(s *session) {
	n := rand.N(8)
	if s.plain && rand.N(8) > 0 {
		n = []int{0, 1, 3, 4, 6}[rand.N(5)]
	}
	switch n {
	case 0, 1, 2:
		h.read(s, n)
	case 3, 4, 5:
		h.write(s, n-3)
	case 6:
		h.count(s)
	case 7:
		h.lock(s)
	}
}

// look reads every register, and counts once more.
func (h *history) look(s *session) {
	for r := range registers {
		await(h.t, registers[r].read, func() bool { return h.read(s, r) })
	}
	await(h.t, "INCR", func() bool { return h.count(s) })
}

func (h *history) read(s *session, r int) bool {
	call := h.now()
	reply, err := s.do(registers[r].read)
	if err == nil {
		h.note(r, porcupine.Operation{Input: "", Output: reply, Call: int64(call),
			Return: int64(h.now())})
	}
	return err == nil
}

// unanswered is the return time of a call with an unknown outcome.
const unanswered = -1

func (h *history) write(s *session, r int) {
	number := h.written.Add(1)
	op := porcupine.Operation{Input: fmt.Sprintf(registers[r].shows, number), Call: int64(h.now())}
	_, err := s.do(fmt.Sprintf(registers[r].write, number))
	op.Return = int64(h.now())
	if err != nil {
		op.Return = unanswered
	}
	if err != errRefused {
		h.note(r, op)
	}
}

func (h *history) note(r int, op porcupine.Operation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calls[r] = append(h.calls[r], op)
}

func (h *history) count(s *session) bool {
	reply, err := s.do("INCR count")
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case err == nil && h.counted[reply]:
		h.t.Errorf("two INCRs were answered with %s", reply)
	case err == nil:
		h.counted[reply] = true
	case err != errRefused:
		h.uncounted++
	}
	return err == nil
}

// lease is how long a lock is held at most, in case that its holder's connection is lost.
const lease = 300 * time.Millisecond

// lock holds the lock for a moment, if it is free.
func (h *history) lock(s *session) {
	begun, token := h.now(), rand.Uint64()
	reply, err := s.do(fmt.Sprintf("SET lock %d NX PX %d", token, lease.Milliseconds()))
	if err != nil || reply != "+OK" {
		return
	}
	from := h.now()
	time.Sleep(rand.N(5 * time.Millisecond))
	held := span{from, min(h.now(), begun+lease)}
	h.mu.Lock()
	if held.from < held.to { // else the answer came after the lease
		h.held = append(h.held, held)
	}
	h.mu.Unlock()
	_, _ = s.do(fmt.Sprintf(`EVAL "return redis.call('GET',KEYS[1])==ARGV[1] and `+
		`redis.call('DEL',KEYS[1])" 1 lock %d`, token))
}

// check checks that the history is linearizable.
func (h *history) check(s *session) {
	reply, err := s.do("GET count")
	n, _ := strconv.Atoi(reply)
	if lowest := len(h.counted); n < lowest || n > lowest+h.uncounted {
		h.t.Errorf("%d INCRs were answered, perhaps %d more applied, and the count is %q (%v)",
			lowest, h.uncounted, reply, err)
	}
	for r, calls := range h.calls {
		calls = settle(calls)
		result := porcupine.CheckOperationsTimeout(registerModel, calls, testTimeout)
		if result != porcupine.Ok {
			h.t.Errorf("%q: no order was found that explains %d calls: %s", registers[r].read,
				len(calls), result)
		}
	}
	if len(h.held) == 0 {
		h.t.Fatal("nobody ever got the lock")
	}
	slices.SortFunc(h.held, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	for i, s := range h.held[1:] {
		if before := h.held[i]; s.from < before.to {
			h.t.Errorf("the lock was held from %v to %v, and from %v to %v", before.from, before.to,
				s.from, s.to)
		}
	}
}

// settle ends the unanswered writes. One that was read took effect before the read returned. The
// others explain nothing and are left out: porcupine would try each of them everywhere.
func settle(calls []porcupine.Operation) (settled []porcupine.Operation) {
	seen := map[any]int64{} // when the first read of a content returned
	for _, c := range calls {
		if first, ok := seen[c.Output]; c.Input == "" && (!ok || c.Return < first) {
			seen[c.Output] = c.Return
		}
	}
	for _, c := range calls {
		if c.Return == unanswered {
			first, ok := seen[c.Input]
			if !ok {
				continue
			}
			c.Return = max(first, c.Call)
		}
		settled = append(settled, c)
	}
	return settled
}

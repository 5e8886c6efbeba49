package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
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
	plain   bool   // its steps are mostly common commands, so the loop serves it for longer
	mayFill bool   // a disk may be full, so a write may be refused for that
	refusal string // the last one
}

func (s *session) close() {
	if s.conn != nil {
		s.conn.Close()
		s.conn = nil
	}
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
			s.t.Errorf("%.80q: no reply in time", lines)
		}
		s.close()
	case isRefusal(reply), s.mayFill && strings.HasPrefix(reply, "-MISCONF "):
		s.refusal, err = reply, errRefused
	case strings.HasPrefix(reply, "-"):
		s.t.Errorf("%.80q: %s", lines, reply)
		err = errRefused
	}
	return reply, err
}

// rough sends bursts and half a command, then disconnects with or without reading the replies.
func rough(address string) {
	c, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer c.Close()
	for range rand.N(8) {
		fmt.Fprint(c, strings.Repeat("INCR rough\r\nGET a\r\n", 1+rand.N(20)))
		time.Sleep(rand.N(4 * time.Millisecond))
	}
	fmt.Fprint(c, "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$5\r\nnev")
	time.Sleep(rand.N(40 * time.Millisecond))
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

const (
	// maxCalls bounds a register's calls between two checks. Porcupine's memory is quadratic in it.
	maxCalls = 20_000
	// maxPending is how many unanswered writes are remembered, since they may still take effect.
	maxPending = 1000
)

// history is what clients did and saw since the last check.
type history struct {
	t     *testing.T
	begun time.Time

	written atomic.Int64 // the last number
	mu      sync.Mutex
	calls   [3][]porcupine.Operation // of each register
	counted map[int]bool             // replies to INCR
	held    []span

	// These cover the whole run.
	highest   int // reply to INCR
	uncounted int // INCRs with an unknown outcome
	answered  struct{ reads, writes, counts, locks int }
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
	h.mu.Lock()
	if n < 6 && len(h.calls[n%3]) >= maxCalls {
		n = 6
	}
	h.mu.Unlock()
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

// look reads every register, and counts once more. It reports whether all that was answered.
func (h *history) look(s *session) bool {
	return h.read(s, 0) && h.read(s, 1) && h.read(s, 2) && h.count(s)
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
	if op.Input == "" {
		h.answered.reads++
	} else if op.Return != unanswered {
		h.answered.writes++
	}
}

func (h *history) count(s *session) bool {
	h.mu.Lock()
	before := h.highest
	h.mu.Unlock()
	reply, err := s.do("INCR count")
	n, _ := strconv.Atoi(strings.TrimPrefix(reply, ":"))
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case err == nil && n <= before:
		h.t.Errorf("%s answers INCR with %s, after an answer of %d", s.address, reply, before)
	case err == nil && h.counted[n]:
		h.t.Errorf("two INCRs were answered with %s", reply)
	case err == nil:
		h.counted[n], h.highest = true, max(h.highest, n)
		h.answered.counts++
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
		h.answered.locks++
	}
	h.mu.Unlock()
	_, _ = s.do(fmt.Sprintf(`EVAL "return redis.call('GET',KEYS[1])==ARGV[1] and `+
		`redis.call('DEL',KEYS[1])" 1 lock %d`, token))
}

// check checks that the history is linearizable, and forgets all that later calls cannot depend on.
// No call may be under way, and the last ones must be those of a look that ran alone. It draws a
// register that fails into a file of dir.
func (h *history) check(dir string) {
	if n := h.answered.counts; h.highest < n || h.highest > n+h.uncounted {
		h.t.Errorf("%d INCRs were answered, perhaps %d more applied, and the count is %d",
			n, h.uncounted, h.highest)
	}
	clear(h.counted)
	for r, calls := range h.calls {
		settled, pending := settle(calls)
		result, info := porcupine.CheckOperationsVerbose(registerModel, settled, testTimeout)
		if result != porcupine.Ok {
			path := filepath.Join(dir, fmt.Sprintf("register%d.html", r))
			h.t.Errorf("%q: no order was found that explains %d calls: %s, see %s",
				registers[r].read, len(settled), result, path)
			must(h.t, porcupine.VisualizePath(registerModel, info, path))
		}
		last := calls[len(calls)-1]
		last.Input = last.Output // the next history begins with a write of this content
		h.calls[r] = append(pending[max(0, len(pending)-maxPending):], last)
	}
	slices.SortFunc(h.held, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	var before span
	for _, s := range h.held {
		if s.from < before.to {
			h.t.Errorf("the lock was held from %v to %v, and from %v to %v", before.from, before.to,
				s.from, s.to)
		}
		before = s
	}
	h.held = nil
}

// settle ends the unanswered writes. One that was read took effect before the read returned. The
// others explain nothing yet and stay pending: porcupine would try each of them everywhere.
func settle(calls []porcupine.Operation) (settled, pending []porcupine.Operation) {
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
				pending = append(pending, c)
				continue
			}
			c.Return = max(first, c.Call)
		}
		settled = append(settled, c)
	}
	return settled, pending
}

// bulk is large values, which make snapshots and checkpoints take a while. Write number n goes to
// key n modulo the number of keys. It is not safe for concurrent use.
type bulk struct {
	t        *testing.T
	has      []int // for each key, the last write that was answered or read; 0: none
	pending  []int // writes with an unknown outcome
	last     int
	answered int
}

const bulkBytes = 60_000

func bulkValue(n int) string {
	if n == 0 {
		return ""
	}
	return strings.Repeat(fmt.Sprintf("%09d.", n), bulkBytes/10)
}

// write overwrites the next key. It reads the key first, so that it hides no loss.
func (b *bulk) write(s *session) {
	key := (b.last + 1) % len(b.has)
	if !b.read(s, key) {
		return
	}
	b.last++
	_, err := s.do(fmt.Sprintf("SET bulk%d %s", key, bulkValue(b.last)))
	if err == nil {
		b.has[key] = b.last
		b.answered++
	} else if err != errRefused {
		b.pending = append(b.pending[max(0, len(b.pending)-maxPending):], b.last)
	}
}

// read checks the value of a key, and reports whether it got one.
func (b *bulk) read(s *session, key int) bool {
	reply, err := s.do(fmt.Sprint("GET bulk", key))
	if err != nil || reply == bulkValue(b.has[key]) {
		return err == nil
	}
	i := slices.IndexFunc(b.pending,
		func(n int) bool { return n%len(b.has) == key && reply == bulkValue(n) })
	if i < 0 {
		b.t.Errorf("%s has %d bytes in bulk%d, beginning with %.10q: want write %d", s.address,
			len(reply), key, reply, b.has[key])
		return false
	}
	b.has[key] = b.pending[i]
	b.pending = slices.Delete(b.pending, i, i+1)
	return true
}

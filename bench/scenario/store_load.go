package scenario

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
)

// storeLoad is a closed loop of clients that speak Redis's protocol. Each sends a burst of
// commands, and the next one once it has all replies.
type storeLoad struct {
	name    string
	command string // "set", "get", "del", "xadd", "set-expiring" or "get-expiring"
	clients int
	burst   int // commands in a burst
	value   string
}

// The keys and values of a load.
const (
	storeKeys      = 10_000
	storeValueSize = 64
)

var storeValue = strings.Repeat("v", storeValueSize)

func storeKey(i int) string { return "key:" + strconv.Itoa(i) }

// expiringKey returns the name of a key that expires in a day.
func expiringKey(i int) string { return "ttl:" + strconv.Itoa(i) }

// storeClient is one connection.
type storeClient struct {
	net.Conn
	in   *bufio.Reader
	out  []byte
	bulk []byte // memory of the last byte string
}

func dialStore(address string) (*storeClient, error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	return &storeClient{Conn: conn, in: bufio.NewReader(conn)}, nil
}

// add appends a command to the burst.
func (c *storeClient) add(args ...string) {
	c.out = append(strconv.AppendInt(append(c.out, '*'), int64(len(args)), 10), '\r', '\n')
	for _, arg := range args {
		c.out = append(strconv.AppendInt(append(c.out, '$'), int64(len(arg)), 10), '\r', '\n')
		c.out = append(append(c.out, arg...), '\r', '\n')
	}
}

func (c *storeClient) flush() error {
	_, err := c.Write(c.out)
	c.out = c.out[:0]
	return err
}

// reply reads a status, a number or a byte string. It returns an error reply as an error. The
// result is valid until the next call.
func (c *storeClient) reply() ([]byte, error) {
	line, err := c.in.ReadSlice('\n')
	if err != nil {
		return nil, err
	}
	line = bytes.TrimSuffix(line, []byte("\r\n"))
	if len(line) == 0 || line[0] == '-' {
		return nil, errors.New("the server replied " + strconv.Quote(string(line)))
	}
	if line[0] != '$' {
		return line[1:], nil
	}
	size, err := strconv.Atoi(string(line[1:]))
	if err != nil || size < 0 {
		return line[1:], nil
	}
	c.bulk = slices.Grow(c.bulk, size+len("\r\n"))
	_, err = io.ReadFull(c.in, c.bulk[:size+len("\r\n")])
	return c.bulk[:size], err
}

// exchange sends the buffered commands and reads their replies. If copies > 0, it appends a WAIT
// for that many replicas.
func (c *storeClient) exchange(commands, copies int) error {
	if copies > 0 {
		c.add("wait", strconv.Itoa(copies), "0")
		commands++
	}
	err := c.flush()
	for ; commands > 0 && err == nil; commands-- {
		_, err = c.reply()
	}
	return err
}

// timedExchange is an exchange that fails after storeBound.
func (c *storeClient) timedExchange(commands, copies int) error {
	_ = c.SetDeadline(time.Now().Add(storeBound))
	return c.exchange(commands, copies)
}

// do runs one command.
func (c *storeClient) do(args ...string) (string, error) {
	_ = c.SetDeadline(time.Now().Add(storeBound))
	c.add(args...)
	if err := c.flush(); err != nil {
		return "", err
	}
	reply, err := c.reply()
	return string(reply), err
}

// askStore runs one command over a new connection.
func askStore(address string, args ...string) (string, error) {
	c, err := dialStore(address)
	if err != nil {
		return "", err
	}
	defer c.Close()
	return c.do(args...)
}

// eachClient runs n clients side by side. The first error ends all of them, as ctx does.
func eachClient(ctx context.Context, address string, n int,
	run func(i int, c *storeClient) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() {
			c, err := dialStore(address)
			if err == nil {
				defer c.Close()
				defer context.AfterFunc(ctx, func() { c.Close() })()
				err = run(i, c)
			}
			if err != nil {
				fail(err)
			}
		})
	}
	running.Wait()
	return context.Cause(ctx)
}

// eachKey runs the command once on each key below a number.
func (l *storeLoad) eachKey(ctx context.Context, address string, copies, keys int) error {
	return eachClient(ctx, address, l.clients, func(i int, c *storeClient) (err error) {
		for first := i * l.burst; first < keys && err == nil; first += l.clients * l.burst {
			n := min(l.burst, keys-first)
			for k := range n {
				l.add(c, first+k)
			}
			err = c.timedExchange(n, copies)
		}
		return err
	})
}

// longestWait sets random keys at a steady rate while a function runs. It returns the longest time
// from when a command was due until its reply. A client that was held up sends all that is due.
func longestWait(ctx context.Context, address string, keys, rate int,
	during func(context.Context) error) (time.Duration, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	clients, gap := storeSet.clients, time.Second/time.Duration(rate)
	longest := make([]time.Duration, clients)
	begun := time.Now().Add(defaultWarmup) // the clients connect meanwhile
	var over atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		err := eachClient(ctx, address, clients, func(i int, c *storeClient) (err error) {
			due := begun.Add(time.Duration(i) * gap)
			for last := false; !last && err == nil; {
				time.Sleep(time.Until(due))
				first, n := due, 0
				for last = over.Load(); !due.After(time.Now()); n++ {
					c.add("set", storeKey(rand.IntN(keys)), storeValue)
					due = due.Add(time.Duration(clients) * gap)
				}
				err = c.timedExchange(n, 0)
				longest[i] = max(longest[i], time.Since(first))
			}
			return err
		})
		if err != nil {
			fail(err)
		}
	})
	time.Sleep(time.Until(begun))
	if err := during(ctx); err != nil {
		fail(err)
	}
	over.Store(true)
	running.Wait()
	return slices.Max(longest), context.Cause(ctx)
}

// run loads a server. copies is the number of replicas that must acknowledge each write (WAIT).
func (l *storeLoad) run(ctx context.Context, address string, copies int,
	warmup, duration time.Duration) (*bench.Run, error) {
	r, err := l.measure(ctx, address, copies, warmup, duration)
	if err != nil {
		return nil, err
	}
	return r.Run()
}

// window is the measurement interval. If a stall covers all of it, the window is extended until the
// first burst after the stall is answered.
type window struct {
	begin, end int64
	ended      atomic.Int64 // end, or the time of that answer; 0: no burst has counted yet

	overdue atomic.Uint64 // commands that were given up after a long wait
}

func (w *window) isOpen() bool { return dataplane.Now() < w.end || w.ended.Load() == 0 }

// counts reports whether a burst belongs to the measurement.
func (w *window) counts(sent, answered int64) bool {
	if sent < w.begin {
		return false
	}
	first := w.ended.Load() == 0 && w.ended.CompareAndSwap(0, max(w.end, answered))
	return first || sent < w.end
}

// measure runs the load. If it fails or ctx ends after the first measured answer, the result so far
// comes with the error. A burst that has then waited for a second counts with its age.
func (l *storeLoad) measure(ctx context.Context, address string, copies int,
	warmup, duration time.Duration) (*bench.ClientResult, error) {
	begin := dataplane.Now() + int64(warmup)
	w := &window{begin: begin, end: begin + int64(duration)}
	accounts := make([]*bench.Account, l.clients)
	err := eachClient(ctx, address, l.clients, func(i int, c *storeClient) (err error) {
		accounts[i] = bench.NewAccount(begin)
		_ = c.SetDeadline(time.Now().Add(warmup + duration + storeBound))
		for err == nil && w.isOpen() {
			err = l.round(c, copies, w, accounts[i])
		}
		return err
	})
	if w.ended.Load() == 0 || slices.Contains(accounts, nil) {
		return nil, err
	}
	for _, a := range accounts[1:] {
		accounts[0].Add(a)
	}
	r := &bench.ClientResult{Size: storeValueSize, Clients: l.clients,
		Outstanding: l.clients * l.burst,
		DurationNs:  accounts[0].DurationNs(min(w.ended.Load(), dataplane.Now())),
		Unanswered:  w.overdue.Load(), Outage: w.overdue.Load() > 0}
	if err := accounts[0].Fill(r, r.Outstanding); err != nil {
		return nil, err
	}
	r.Values -= r.Unanswered
	return r, err
}

// add appends the command for a key to a client's burst.
func (l *storeLoad) add(c *storeClient, key int) {
	switch l.command {
	case "set":
		c.add("set", storeKey(key), l.value)
	case "set-expiring":
		c.add("set", expiringKey(key), l.value, "ex", "86400")
	case "get-expiring":
		c.add("get", expiringKey(key))
	case "xadd": // to the relay
		c.add("xadd", "log", "*", "v", l.value)
	default:
		c.add(l.command, storeKey(key))
	}
}

// round sends a burst and waits for its replies.
func (l *storeLoad) round(c *storeClient, copies int, w *window, a *bench.Account) error {
	for range l.burst {
		l.add(c, rand.IntN(storeKeys))
	}
	if l.command != "set" {
		copies = 0
	}
	sent := dataplane.Now()
	err := c.exchange(l.burst, copies)
	now := dataplane.Now()
	switch {
	case err == nil && w.counts(sent, now):
		a.Answer(sent, now, l.burst)
	case err != nil && now-sent >= int64(time.Second):
		a.Answer(max(sent, w.begin), now, l.burst)
		w.overdue.Add(uint64(l.burst))
	}
	return err
}

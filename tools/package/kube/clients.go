package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/internal/resp"
)

// writeEvery is the time between an answer and a client's next write.
const writeEvery = 5 * time.Millisecond

// clients is the test load. Each client appends unique numbers to one list, and never retries.
type clients struct {
	password string
	last     atomic.Int64

	mu       sync.Mutex
	answered map[string]int64 // by number: the list length that its RPUSH returned
	tally
}

// tally has what happened during one step.
type tally struct {
	writes map[string]int     // by host: answered on the present connection
	broken map[string][]error // by host: why connections have ended
	waits  []span             // for the answer to each write
	stalls []span             // of the machine
}

type span struct{ from, to time.Time }

func (s span) length() time.Duration { return s.to.Sub(s.from) }

// reset returns the tally, and begins a new one.
func (c *clients) reset() tally {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.tally
	c.tally = tally{writes: map[string]int{}, broken: map[string][]error{}}
	return old
}

// count writes to a host until ctx ends. Like the Service, it connects only to a ready pod.
func (c *clients) count(ctx context.Context, host string) {
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if host != service {
			_, err := get("http://" + host + ":9464/readyz")
			if err != nil {
				continue
			}
		}
		conn, err := c.dial(host)
		if err != nil {
			continue
		}
		for err == nil && ctx.Err() == nil {
			err = c.push(conn, host)
			time.Sleep(writeEvery)
		}
		conn.Close()
	}
}

// push writes one number. A refusal counts as a broken connection.
func (c *clients) push(conn *connection, host string) error {
	number, begun := strconv.FormatInt(c.last.Add(1), 10), time.Now()
	reply, err := conn.do("RPUSH", "numbers", number)
	wait := span{begun, time.Now()}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waits = append(c.waits, wait)
	if err != nil {
		c.broken[host] = append(c.broken[host], fmt.Errorf("%s: %w", wait.to.Format(clock), err))
		c.writes[host] = 0
		return err
	}
	c.answered[number], _ = reply.(int64) // a non-integer becomes 0, which compare rejects
	c.writes[host]++
	return nil
}

// watchMachine records when a plain synced write to the volumes' disk waits for I/O or a core. This
// distinguishes a busy machine from a pause of the store.
func (c *clients) watchMachine(ctx context.Context) {
	f, err := os.Create("/run/scratch/probe")
	defer func() { _ = f.Close() }()
	for err == nil && ctx.Err() == nil {
		due := time.Now().Add(writeEvery)
		time.Sleep(writeEvery)
		_, err = f.WriteAt([]byte{0}, 0)
		err = errors.Join(err, f.Sync())
		if time.Since(due) > writeEvery {
			c.mu.Lock()
			c.stalls = append(c.stalls, span{due, time.Now()})
			c.mu.Unlock()
		}
	}
	if err != nil {
		abort(err)
	}
}

// pauses returns the longest wait, and the longest one if the machine's stalls do not count.
func (t tally) pauses() (longest span, net time.Duration) {
	for _, w := range t.waits {
		if w.length() > longest.length() {
			longest = w
		}
		rest := w.length()
		for i := 0; i < len(t.stalls) && rest > net; i++ {
			s := t.stalls[i]
			rest -= max(0, min(s.length(), w.length(), s.to.Sub(w.from), w.to.Sub(s.from)))
		}
		net = max(net, rest)
	}
	return longest, net
}

// compare returns an error if a number is in the list twice, or not where its answer said.
func compare(list []any, answered map[string]int64) error {
	places := map[any]int64{}
	for i, number := range list {
		if places[number] != 0 {
			return fmt.Errorf("write %v is doubled", number)
		}
		places[number] = int64(i + 1)
	}
	for number, place := range answered {
		if places[number] == 0 {
			return fmt.Errorf("write %s is lost", number)
		}
		if places[number] != place {
			return fmt.Errorf("write %s has moved from %d to %d", number, place, places[number])
		}
	}
	return nil
}

type connection struct {
	net.Conn
	replies resp.Reader
}

func (c *clients) dial(host string) (*connection, error) {
	socket, err := net.DialTimeout("tcp", host+":6379", 2*time.Second)
	if err != nil {
		return nil, err
	}
	conn := &connection{socket, resp.Reader{Reader: bufio.NewReader(socket)}}
	_, err = conn.do("AUTH", c.password)
	if err != nil {
		socket.Close()
	}
	return conn, err
}

// ask sends a command whose reply is a list, on a connection of its own.
func (c *clients) ask(host string, args ...string) (list []any, err error) {
	err = eventually(func() error {
		conn, err := c.dial(host)
		if err != nil {
			return err
		}
		defer conn.Close()
		reply, err := conn.do(args...)
		list, _ = reply.([]any)
		return err
	})
	return list, err
}

func (c *connection) do(args ...string) (any, error) {
	_ = c.SetDeadline(time.Now().Add(30 * time.Second)) // or the write fails too
	_, err := c.Write(resp.Append(nil, args...))
	if err != nil {
		return nil, err
	}
	reply, err := c.replies.Reply()
	refusal, refused := reply.(resp.Error)
	if refused {
		return nil, refusal
	}
	return reply, err
}

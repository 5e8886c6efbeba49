package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/internal/call"
)

// ErrResultLost is the outcome of a Client's command that was applied, but whose result is gone.
var ErrResultLost = errors.New("it was applied, but the result is lost")

var (
	errClientClosed = fmt.Errorf("the client is closed%.0w", ErrClosed)
	errForgotten    = errors.New("the cluster has forgotten this client among too many others")
	errDropped      = errors.New("the replica has dropped it")
	errTooManyParts = errors.New("too many large commands came at once: submit it again")
)

// Client submits commands from any host, and gets their results. It is safe for concurrent use.
// See "Remote clients" in the package's description.
//
// One goroutine at a time, the driver, polls the port. A lone Submit drives by itself, so no other
// thread has to wake up. Otherwise a goroutine of the client does.
type Client struct {
	mu       sync.Mutex // guards the fields below
	caller   *call.Caller
	members  members
	port     dataplane.Port
	rx       [32]dataplane.Frame
	tx       [1]dataplane.Frame
	driven   bool  // there is a driver
	sleepsTo int64 // it sleeps until then, so others send their calls themselves; 0: it is awake
	alarm    int   // an eventfd that ends its sleep
	canceled bool  // the context of a call has ended
	closed   bool
	spare    []*call.Call  // for Caller.Ended
	released sync.Cond     // signals that the driver has left
	wake     chan struct{} // of the client's goroutine

	woke    atomic.Bool // a Submit has ended in this cycle
	largest int         // command that fits a frame
	stop    context.CancelFunc
	running sync.WaitGroup
}

// spinNs is how long a driver polls before it sleeps, if answers come that soon.
const spinNs = 250_000

// Submit applies a command once on all replicas, and returns the result. It retries until ctx
// ends, also across a failover. An error is ErrNotApplied, ErrUnknown or ErrResultLost, and says
// why. A command has at most MaxCommand bytes.
func (c *Client) Submit(ctx context.Context, command []byte) ([]byte, error) {
	var s struct {
		sync.WaitGroup
		ended  bool
		result []byte
		err    error
	}
	s.Add(1)
	c.start(ctx, command, &s.ended, func(result []byte, err error) {
		s.result, s.err, s.ended = result, err, true
		c.woke.Store(true)
		s.Done()
	})
	s.Wait()
	return s.result, s.err
}

// Start is the asynchronous form of Submit. It copies the command and returns at once. The client
// queues any number of commands, and those in flight together have no order.
//
// done is called once, and owns result. Calls of done run one at a time. They may call Start, but
// must not block, or call Submit or Close. After Close, Start calls done itself.
func (c *Client) Start(ctx context.Context, command []byte, done func(result []byte, err error)) {
	c.start(ctx, command, nil, done)
}

// start queues a command. If ended is not nil and nobody else drives, it drives until *ended.
func (c *Client) start(ctx context.Context, command []byte, ended *bool, done func([]byte, error)) {
	var one [1]*call.Call
	calls, refusal := one[:], ctx.Err()
	if len(command) > MaxCommand {
		refusal = fmt.Errorf("it has %d bytes, and at most %d are taken", len(command), MaxCommand)
	}
	if refusal == nil && ctx.Done() != nil {
		stop, report := context.AfterFunc(ctx, c.noteCanceled), done
		done = func(result []byte, err error) {
			stop()
			report(result, err)
		}
	}
	switch {
	case refusal != nil:
		one[0] = &call.Call{Done: func(*call.Call) {
			done(nil, &Error{Outcome: ErrNotApplied, Cause: refusal})
		}}
	case len(command) > c.largest:
		calls = c.split(ctx, command, done)
	default:
		data := append(append(make([]byte, 0, kindSize+len(command)), kindCommand), command...)
		one[0] = &call.Call{Context: ctx, Data: data,
			Done: func(k *call.Call) { done(c.outcome(k)) }}
	}
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		done(nil, &Error{Outcome: ErrNotApplied, Cause: errClientClosed})
		return
	}
	defer c.mu.Unlock()
	if refusal != nil {
		c.caller.Ended = append(c.caller.Ended, calls...)
	} else {
		c.caller.Start(calls...)
		c.canceled = c.canceled || ctx.Err() != nil // noteCanceled may have come too early
	}
	if c.driven && c.sleepsTo == 0 {
		return // the driver's next cycle sends all new calls together
	}
	c.step(dataplane.Now())
	if !c.driven && ended != nil {
		c.drive(func() bool { return *ended })
	} else {
		c.alert()
	}
}

func (c *Client) noteCanceled() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.canceled = true
	c.alert()
}

// step ends the calls whose context has ended, and sends what is due.
func (c *Client) step(now int64) {
	if c.canceled {
		c.canceled = false
		c.caller.GiveUp(func(k *call.Call) bool { return k.Context.Err() != nil })
	}
	c.caller.Step(now)
	c.port.Flush()
}

// split returns the calls for a command that goes in parts: see large.go.
func (c *Client) split(ctx context.Context, command []byte,
	done func([]byte, error)) (calls []*call.Call) {
	var result []byte
	var failure error
	whole, left := false, 0
	collect := func(k *call.Call) {
		part, err := c.outcome(k)
		switch {
		case k.Status == call.Result || len(k.Result) > 0:
			result, failure, whole = part, err, true
		case whole || err == nil || errors.Is(failure, ErrNotApplied):
		case k.Status == call.Lost: // it may have been any part
			failure = &Error{Outcome: ErrUnknown, Cause: errors.New("its result is lost")}
		default:
			failure = err
		}
		left--
		if left == 0 && !whole && failure == nil {
			failure = &Error{Outcome: ErrNotApplied, Cause: errTooManyParts}
		}
		if left == 0 {
			done(result, failure)
		}
	}
	key, size := rand.Uint64(), c.largest+kindSize-partHeader
	for at := 0; at < len(command); at += size {
		part := command[at:min(at+size, len(command))]
		data := appendPartHeader(make([]byte, 0, partHeader+len(part)), key, len(command), at)
		calls = append(calls, &call.Call{Context: ctx, Data: append(data, part...), Done: collect})
	}
	left = len(calls)
	return calls
}

// outcome returns what Submit returns for a call that has ended.
func (c *Client) outcome(k *call.Call) ([]byte, error) {
	if k.Status == call.Result || k.Status == call.Partial {
		return k.Result, nil
	}
	e := &Error{Outcome: ErrNotApplied, Cause: k.Context.Err()}
	switch {
	case k.Status == call.Lost || len(k.Result) > 0:
		e.Outcome = ErrResultLost
	case k.Sent:
		e.Outcome = ErrUnknown
	}
	switch {
	case k.Status == call.Lost:
		e.Cause = errDropped
	case k.Status == call.Expired:
		e.Cause = errForgotten
	case e.Cause == nil:
		e.Cause = errClientClosed
	default:
		c.mu.Lock()
		defer c.mu.Unlock()
		e.Diagnosis = c.diagnosis()
	}
	return nil, e
}

// drive polls until ended reports true or the client is closed. The caller holds c.mu.
func (c *Client) drive(ended func() bool) {
	c.driven = true
	for worked := dataplane.Now(); !c.closed; {
		now := dataplane.Now()
		work := c.receive(now)
		c.step(now)
		work += c.finish()
		woke := c.woke.Swap(false)
		if ended() || c.closed {
			break
		}
		switch {
		case work > 0 && woke:
			worked = now
			c.yield() // the goroutines that were woken add their next commands
		case work > 0:
			worked = now
		case now-worked < spinNs && c.caller.Latency() < spinNs:
			c.mu.Unlock()
			_, _, _ = unix.RawSyscall(unix.SYS_SCHED_YIELD, 0, 0, 0)
			c.mu.Lock()
		case c.port.Arm():
			c.sleep(now)
		default:
			c.yield()
		}
	}
	c.driven = false
	c.released.Broadcast()
	c.alert()
}

// receive reads a burst, and returns its length.
func (c *Client) receive(now int64) int {
	frames := c.rx[:c.port.RxBurst(c.rx[:])]
	for i := range frames {
		if call.Is(frames[i].Data) {
			c.caller.Receive(now, frames[i].Data)
		} else {
			c.members.receive(frames[i].Data)
		}
	}
	c.port.Free(frames)
	return len(frames)
}

func (c *Client) yield() {
	c.mu.Unlock()
	runtime.Gosched()
	c.mu.Lock()
}

// finish calls the Done of the calls that have ended, and returns how many. It releases c.mu
// meanwhile.
func (c *Client) finish() int {
	ended := c.caller.Ended
	if len(ended) == 0 {
		return 0
	}
	c.caller.Ended = c.spare[:0]
	c.mu.Unlock()
	for _, k := range ended {
		k.Done(k)
	}
	clear(ended)
	c.mu.Lock()
	c.spare = ended
	return len(ended)
}

// sleep waits for a frame, the caller's deadline or an alert. It releases c.mu meanwhile.
func (c *Client) sleep(now int64) {
	fds := []unix.PollFd{{Fd: int32(c.port.FD()), Events: unix.POLLIN},
		{Fd: int32(c.alarm), Events: unix.POLLIN}}
	c.sleepsTo = max(c.caller.Deadline(), now)
	nap := unix.NsecToTimespec(c.sleepsTo - now)
	c.mu.Unlock()
	_, _ = unix.Ppoll(fds, &nap, nil) // a signal only shortens the sleep
	c.mu.Lock()
	c.sleepsTo = 0
	if fds[1].Revents != 0 {
		_, _ = unix.Read(c.alarm, make([]byte, 8)) // resets it
	}
}

// alert wakes a driver that would sleep for too long, or finds one if there is work.
func (c *Client) alert() {
	switch {
	case c.sleepsTo != 0 && (c.canceled || c.closed || c.caller.Deadline() < c.sleepsTo):
		c.sleepsTo = 0
		_, _ = unix.Write(c.alarm, binary.NativeEndian.AppendUint64(nil, 1))
	case !c.driven && c.caller.Busy():
		select {
		case c.wake <- struct{}{}:
		default:
		}
	}
}

// send copies a frame into the port.
func (c *Client) send(peer int, frame []byte) {
	if c.port.Alloc(c.tx[:]) == 0 {
		return
	}
	c.tx[0].Peer, c.tx[0].Data = dataplane.Peer(peer), append(c.tx[0].Data, frame...)
	if c.port.TxBurst(c.tx[:]) == 0 {
		c.port.Free(c.tx[:])
	}
}

// Close ends the client. Commands that wait get ErrClosed.
func (c *Client) Close() error {
	c.mu.Lock()
	defer c.running.Wait()
	defer c.mu.Unlock()
	if c.closed {
		return nil
	}
	c.closed = true
	c.stop()
	c.alert()
	for c.driven {
		c.released.Wait()
	}
	c.caller.GiveUp(func(*call.Call) bool { return true })
	c.finish()
	c.caller.Acknowledge()
	c.port.Flush()
	return errors.Join(c.port.Close(), unix.Close(c.alarm))
}

package node

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/capture"
	"wirepaxos/paxos/control"
)

// AnswerCapture returns the handler of "capture SNAP EVERY". It streams the packets of all ports of
// the loops, until the client half-closes the connection. One capture runs at a time.
func AnswerCapture(loops []*Process) control.Answer {
	running := make(chan struct{}, 1)
	return func(args []string) (any, error) {
		o, err := captureOptions(args)
		if err != nil {
			return nil, err
		}
		select {
		case running <- struct{}{}:
		case <-time.After(lastCapture):
			return nil, errors.New("another capture of this process runs: wait for its end, or end " +
				"it with Ctrl-C")
		}
		r, err := newRecording(loops, o)
		if err != nil {
			<-running
			return nil, err
		}
		r.release = func() { <-running }
		return r, nil
	}
}

// lastCapture is how long a capture waits for the previous one to finish after its client left.
const lastCapture = time.Second

func captureOptions(args []string) (o capture.Options, err error) {
	if len(args) != 2 {
		return o, fmt.Errorf("capture takes two arguments, SNAP and EVERY: got %d", len(args))
	}
	o.Snap, _ = strconv.Atoi(args[0]) // 0 is refused
	o.Every, _ = strconv.Atoi(args[1])
	return o, o.Check()
}

// recording is a capture. It implements Stream, and its JSON is a capture.Start.
type recording struct {
	*capture.Start
	loops   []*Process
	rings   []*capture.Ring // of each loop
	taps    []*capture.Tap  // of all ports
	release func()
}

func newRecording(loops []*Process, o capture.Options) (*recording, error) {
	var ports []dataplane.Port
	for _, p := range loops {
		ports = append(ports, p.ports...)
	}
	if len(ports) == 0 {
		return nil, errors.New("this process has no port: its nodes talk to each other alone")
	}
	r := &recording{Start: capture.NewStart(ports, o), loops: loops}
	for range loops {
		ring, err := capture.NewRing(o)
		if err != nil {
			r.closeRings()
			return nil, err
		}
		r.rings = append(r.rings, ring)
	}
	return r, nil
}

func (r *recording) closeRings() {
	for _, ring := range r.rings {
		_ = ring.Close() // nothing can be done about it
	}
}

// drainPause is the sleep after the rings were found empty.
const drainPause = time.Millisecond

// Send streams the packets. It gives up on a client that reads nothing for control.Bound.
func (r *recording) Send(conn *net.UnixConn) {
	defer r.release()
	defer r.closeRings()
	var over atomic.Bool
	conn.SetReadDeadline(time.Time{})
	go func() {
		conn.Read(make([]byte, 1)) // blocks until EOF
		over.Store(true)
	}()
	r.tap()
	w := bufio.NewWriterSize(conn, 1<<16)
	for !over.Load() {
		conn.SetWriteDeadline(time.Now().Add(control.Bound))
		n, err := r.drain(w)
		if n == 0 && err == nil {
			err = w.Flush()
			time.Sleep(drainPause)
		}
		if err != nil {
			break
		}
	}
	counts := r.untap()
	if _, err := r.drain(w); err == nil && capture.Finish(w, counts) == nil {
		_ = w.Flush() // fails if the client has disconnected
	}
}

// drain writes what is in the rings.
func (r *recording) drain(w *bufio.Writer) (n int, err error) {
	for _, ring := range r.rings {
		k, failed := ring.Drain(w)
		n, err = n+k, errors.Join(err, failed)
	}
	return n, err
}

// tap wraps each port in a capture tap, between two cycles of its loop.
func (r *recording) tap() {
	for i, p := range r.loops {
		var taps []dataplane.Port
		p.Inspect(func() {
			for _, port := range p.ports {
				t := r.rings[i].Tap(port, len(r.taps))
				taps, r.taps = append(taps, t), append(r.taps, t)
			}
			p.node.net.Tap(taps)
		})
	}
}

// untap puts the ports back and returns the counts of each.
func (r *recording) untap() (counts []capture.Count) {
	for _, p := range r.loops {
		p.Inspect(func() {
			p.node.net.Tap(nil)
			for range p.ports {
				counts = append(counts, r.taps[len(counts)].Count())
			}
		})
	}
	return counts
}

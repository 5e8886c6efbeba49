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

// AnswerCapture returns the answer to "capture SNAP EVERY" for the loops of a program: the packets
// of all their ports, until the asker closes its half of the connection. There is one capture at a
// time.
func AnswerCapture(loops []*Process) control.Answer {
	running := make(chan struct{}, 1)
	return func(words []string) (any, error) {
		o, err := captureOptions(words)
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

// lastCapture is how long a capture waits for the one before it, which ends just after its asker.
const lastCapture = time.Second

func captureOptions(words []string) (o capture.Options, err error) {
	if len(words) != 2 {
		return o, fmt.Errorf("capture takes two words, SNAP and EVERY: got %d", len(words))
	}
	o.Snap, _ = strconv.Atoi(words[0]) // 0 is refused
	o.Every, _ = strconv.Atoi(words[1])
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

// drainPause is how long the rings are left alone once they were empty.
const drainPause = time.Millisecond

// Send sends the packets. An asker that takes none for control.Bound has gone.
func (r *recording) Send(conn *net.UnixConn) {
	defer r.release()
	defer r.closeRings()
	var over atomic.Bool
	conn.SetReadDeadline(time.Time{})
	go func() {
		conn.Read(make([]byte, 1)) // nothing comes but the end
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
		_ = w.Flush() // it fails if the asker has gone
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

// tap puts a tap in the place of each port, between two cycles of its loop.
func (r *recording) tap() {
	for i, p := range r.loops {
		p.Inspect(func() {
			for _, l := range p.node.ports {
				t := r.rings[i].Tap(l.port, len(r.taps))
				l.port, l.tapped, r.taps = t, true, append(r.taps, t)
			}
		})
	}
}

// untap puts the ports back and returns the counts of each.
func (r *recording) untap() (counts []capture.Count) {
	for _, p := range r.loops {
		p.Inspect(func() {
			for _, l := range p.node.ports {
				t := r.taps[len(counts)]
				l.port, l.tapped, counts = t.Port, false, append(counts, t.Count())
			}
		})
	}
	return counts
}

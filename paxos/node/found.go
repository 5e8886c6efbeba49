package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/found"
	"wirepaxos/paxos/seal"
)

// Times of a node that waits for its cluster.
const (
	askPause      = 50 * time.Millisecond
	firstReport   = time.Second      // that it waits for the same nodes before it says so
	reportPause   = 30 * time.Second // until it says the same again
	conflictGrace = time.Second      // in which the other founder learns of a conflict too
)

// Found completes a Spec whose File has no cluster id and no identities, for Open. It returns any
// other Spec as it is. Nodes names one node, by the id that File gives it.
//
// At its first start a replica founds the cluster with all other replicas of the file, or learns
// the cluster that they have founded and joins it as a new member. With noFound it only joins.
// Later starts need no other node. A client learns the cluster from a majority at each start. Found
// waits until that is done or ctx ends, and tells Warn or Log for whom it waits. PROTOCOL.md,
// "Founding", has the rules.
//
// The result has a copy of File with all its groups, and the node's pinned id in Nodes. That id
// differs from the given one if the list was reordered. Open the node soon: the other founders may
// still need its answer.
func Found(ctx context.Context, s Spec, noFound bool) (Spec, error) {
	if s.File.Cluster != 0 {
		return s, nil
	}
	if len(s.Nodes) != 1 {
		return s, errors.New("a process without a cluster id runs one node: name one")
	}
	me, err := s.File.Node(s.Nodes[0])
	if err != nil {
		return s, err
	}
	w := &founding{spec: s, id: paxos.NodeID(me.ID)}
	c := found.Config{NoFound: noFound, Draw: draw}
	c.List, err = listOf(s.File)
	if err != nil {
		return s, err
	}
	var kept *found.Status
	if me.Roles == cluster.Client {
		w.owner = w.id
	} else {
		c.Address = c.List.Node(me.ID).Address
		w.pin, kept, err = openPin(s.StateDir)
		if err != nil {
			return s, err
		}
		defer w.pin.Close()
	}
	w.Founder, err = found.New(c, kept)
	if err != nil {
		return s, fmt.Errorf("state directory %s: %w: start each node with its own directory",
			s.StateDir, err)
	}
	err = w.wait(ctx)
	if err != nil {
		return s, err
	}
	return w.result()
}

// founding is the port, the clock and the disk of a found.Founder.
type founding struct {
	*found.Founder
	spec      Spec
	id, owner paxos.NodeID // as in found.Header
	pin       *pin         // nil: the node is a client
	guard     *seal.Guard  // nil: it has no keys
	lane      *lane
	owning    sync.Mutex // its holder may use the port
	names     *resolver
	peers     []dataplane.Peer // by index in the list; NoPeer: this node
	refused   paxos.Drop       // the first reason for which a frame was dropped

	askedNonce      uint64
	asked, peaceful time.Time
	text            string // for whom it waits
	reportDue       time.Time
}

// wait asks and answers until the cluster has begun.
func (w *founding) wait(ctx context.Context) error {
	err := w.pin.keep(w.Kept())
	if err != nil || w.Status().Phase == found.Begun {
		return err
	}
	err = w.open()
	if err != nil {
		return err
	}
	defer w.lane.port.Close()
	defer w.followNames(ctx)()
	w.peaceful = time.Now()
	for w.Status().Phase != found.Begun {
		if ctx.Err() != nil {
			return fmt.Errorf("%w while %s", context.Cause(ctx), w.waits())
		}
		w.owning.Lock()
		w.ask()
		idle, err := w.receive()
		w.owning.Unlock()
		if idle {
			fds := []unix.PollFd{{Fd: int32(w.lane.port.FD()), Events: unix.POLLIN}}
			_, _ = unix.Poll(fds, int(askPause.Milliseconds())) // a signal only shortens the sleep
		}
		err = errors.Join(err, w.report())
		if err != nil {
			return err
		}
	}
	return nil
}

// open opens the port of the first group, with the other replicas as its peers.
func (w *founding) open() error {
	s := w.spec
	s.File = s.File.Split()[0]
	local, err := s.endpoint()
	if err != nil {
		return err
	}
	keys, err := s.loadKeys(local)
	if err != nil {
		return err
	}
	if keys != nil {
		w.guard, w.Roams = seal.New(seal.Config{Keys: keys}), true
	}
	far := slices.DeleteFunc(s.File.Endpoints(), func(e cluster.Endpoint) bool {
		return e.Key == local.Key || w.List.Node(e.Nodes[0].ID).ID == 0
	})
	wires := &wiring{ways: map[string]Way{}, multicast: map[int]dataplane.Peer{}}
	err = wires.openNIC(&s, local, far)
	if err == nil && (len(wires.ports) == 0 || wires.ports[0].MTU() < found.FrameSize) {
		err = fmt.Errorf("%s: founding needs a network with frames of %d bytes: raise mtu, or write "+
			"a cluster file with identities", s.File.Name, found.FrameSize)
	}
	if err != nil {
		wires.close()
		return err
	}
	w.lane, w.names = newLane(wires.ports[0], found.FrameSize), wires.names
	for _, n := range w.List.Servers {
		peer := dataplane.NoPeer
		for _, e := range far {
			if e.Has(n.ID) {
				peer = wires.ways[e.Key].Peer
			}
		}
		w.peers = append(w.peers, peer)
	}
	return nil
}

// followNames looks up the names of the other replicas again and again, until stop is called.
func (w *founding) followNames(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var lookups sync.WaitGroup
	lookups.Go(func() {
		w.names.run(ctx, func(dataplane.Peer) bool { return true },
			func(peer dataplane.Peer, a dataplane.Addr) {
				w.owning.Lock()
				defer w.owning.Unlock()
				w.lane.roamer.SetPeerAddr(peer, a)
			})
	})
	return func() {
		cancel()
		lookups.Wait()
	}
}

// ask asks all other replicas: at once in a new round, and then after each pause.
func (w *founding) ask() {
	if w.Nonce() == w.askedNonce && time.Since(w.asked) < askPause {
		return
	}
	w.asked, w.askedNonce = time.Now(), w.Nonce()
	for i, peer := range w.peers {
		if peer != dataplane.NoPeer {
			w.lane.sendFounding(peer, found.Header{Nonce: w.Nonce(), Index: uint8(i),
				Owner: w.owner, Group: paxos.Group(w.spec.File.Group), From: w.id,
				To: paxos.NodeID(w.List.Servers[i].ID)}, nil, w.guard)
		}
	}
}

// receive handles a burst of frames. It reports whether the caller may sleep on the port.
func (w *founding) receive() (idle bool, err error) {
	port := w.lane.port
	port.Flush()
	frames := w.lane.rx[:port.RxBurst(w.lane.rx)]
	defer port.Free(frames)
	for i := range frames {
		f := &frames[i]
		if !found.Is(f.Data) {
			continue
		}
		h, text, drop := w.lane.readFounding(f, paxos.Group(w.spec.File.Group), w.guard)
		switch {
		case drop != paxos.DropNone:
			w.refused = cmp.Or(w.refused, drop)
		case !h.Answer && w.pin != nil:
			w.lane.replyFounding(f, h, w.Status().Encode(), w.guard)
		case h.Answer && h.Owner == w.owner: // a client's key must not speak to a replica
			answer, err := found.Parse(text)
			if err != nil {
				w.refused = cmp.Or(w.refused, paxos.DropMessage)
				continue
			}
			w.Take(int(h.Index), h.Nonce, answer)
			err = w.pin.keep(w.Kept())
			if err != nil {
				return false, err
			}
		}
	}
	return len(frames) == 0 && port.Arm(), nil
}

// report tells people for whom the node waits. It returns a conflict that lasts.
func (w *founding) report() error {
	conflict := w.Conflict()
	if conflict == nil {
		w.peaceful = time.Now()
	} else if time.Since(w.peaceful) > conflictGrace {
		return conflict
	}
	text := w.waits()
	if text != w.text {
		w.text, w.reportDue = text, time.Now().Add(firstReport)
	} else if time.Now().After(w.reportDue) {
		w.reportDue = time.Now().Add(reportPause)
		w.spec.warn("%s", text)
	}
	return nil
}

func (w *founding) waits() string {
	if w.refused == paxos.DropNone {
		return w.Waits()
	}
	return fmt.Sprintf("%s; frames were dropped (%v): give all nodes the same key and release",
		w.Waits(), w.refused)
}

// result returns the Spec of the cluster that has begun.
func (w *founding) result() (Spec, error) {
	s, status := w.spec, w.Status()
	f, err := complete(s.File, w.List, status.Charter, w.pin == nil)
	if err != nil {
		return s, err
	}
	s.File = f
	if w.pin == nil {
		return s, nil
	}
	given := *w.spec.File
	given.First, given.Firsts = f.First, f.Firsts // a recovery sets them, not people
	asked := found.Charter{Settings: settingsOf(&given)}
	ignored := asked.Beyond(status.Charter)
	if ignored != "" {
		s.warn("%s has no effect: the cluster was founded with %s", ignored, status.Beyond(asked))
	}
	f.Charter, s.Nodes = status.Encode(), []uint16{status.ID}
	err = w.pin.replace("toml", f.Encode())
	if err != nil {
		s.warn("the copy of the cluster file is out of date: %v", err)
	}
	return s, nil
}

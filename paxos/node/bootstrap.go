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
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/config"
	"wirepaxos/paxos/internal/found"
	"wirepaxos/paxos/internal/storage"
	"wirepaxos/paxos/seal"
)

// Bootstrap timing.
const (
	askPause      = 50 * time.Millisecond
	firstReport   = time.Second      // delay before logging which nodes are awaited
	reportPause   = 30 * time.Second // interval at which that line is repeated
	conflictGrace = time.Second      // lets the other node see a conflict before this one exits
)

// Found bootstraps a cluster: it completes, for Open, a Spec whose File has no cluster id and no
// identities. It returns any other Spec unchanged. Nodes names one node, by its id in File.
//
// At its first start a replica creates the cluster together with all other replicas of the file, or
// discovers their cluster and joins it as a new member. With noFound it only joins. Later starts
// need no other node. A client discovers the cluster at each start, from a majority or from a
// replica on its own NIC. Found blocks until that is done or ctx ends, and reports the awaited
// nodes to Warn or Log. PROTOCOL.md, "Founding", has the rules.
//
// The result has a copy of File with all its groups, and the node's persistent id in Nodes. That id
// differs from the given one if the list was reordered. Open the node soon: the other replicas may
// still need its reply, and an XDP program stays attached for it.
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
	w := &bootstrap{spec: s, id: paxos.NodeID(me.ID)}
	c := found.Config{NoFound: noFound, Join: s.Join, Draw: sys.Random}
	c.List, err = config.Charter(s.File)
	if err != nil {
		return s, err
	}
	c.Plain, c.List.Settings = c.List.Settings, config.Defaults(s.File)
	var kept *found.Status
	if me.Roles == cluster.Client {
		w.owner = w.id
	} else {
		c.Address = c.List.Node(me.ID).Address
		w.pin, kept, err = storage.OpenPin(s.StateDir)
		if err != nil {
			return s, err
		}
		defer w.pin.Close()
		c.Lost = w.pin.Lost()
		c.NoFound = c.NoFound || c.Lost // the directory has the files of a cluster
	}
	w.Founder, err = found.New(c, kept)
	if err != nil {
		return s, fmt.Errorf("state directory %s: %w: start each node with its own directory",
			s.StateDir, err)
	}
	if kept != nil && kept.Roster.Version != 0 && kept.Node(kept.ID).Address != c.Address {
		s.warn("%s is the state directory of node %d, which has moved from %s to %s", s.StateDir,
			kept.ID, kept.Node(kept.ID).Address, c.Address)
	}
	err = w.wait(ctx)
	if err != nil {
		return s, err
	}
	return w.result()
}

// bootstrap drives a found.Founder with a port, a clock and a disk.
type bootstrap struct {
	*found.Founder
	spec       Spec
	id, owner  paxos.NodeID // as in found.Header
	pin        *storage.Pin // nil: the node is a client
	guard      *seal.Guard  // nil: it has no keys
	loadKeys   func() (seal.Keys, error)
	keysErr    error // of the last reading
	lane       *lane
	xdp        *afxdp.Port        // the lane's port; nil: it is another kind
	neighbours []cluster.Endpoint // the replicas on a client's NIC
	portMu     sync.Mutex         // guards the port
	names      *resolver
	peers      []dataplane.Peer // by index in the list; NoPeer: this node
	refused    paxos.Drop       // the first reason for which a frame was dropped

	askedNonce            uint64
	asked, conflictFreeAt time.Time
	text                  string // names the awaited nodes
	reportDue             time.Time
}

// wait exchanges bootstrap frames until the cluster has started.
func (w *bootstrap) wait(ctx context.Context) (err error) {
	err = w.pin.Save(w.Kept())
	if err != nil || w.Status().Phase == found.Begun {
		return err
	}
	err = w.open()
	if err != nil {
		return err
	}
	defer func() {
		if w.xdp != nil && err == nil {
			_ = w.xdp.CloseKeepingProgram() // for Open
		}
		_ = w.lane.port.Close()
	}()
	defer w.followNames(ctx)()
	w.conflictFreeAt = time.Now()
	for w.Status().Phase != found.Begun {
		if ctx.Err() != nil {
			return fmt.Errorf("%w while %s", context.Cause(ctx), w.waits())
		}
		w.portMu.Lock()
		w.ask()
		idle, err := w.receive()
		w.portMu.Unlock()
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
func (w *bootstrap) open() error {
	s := w.spec
	s.File = s.File.Split()[0]
	local, err := s.endpoint()
	if err != nil {
		return err
	}
	w.loadKeys = func() (seal.Keys, error) { return s.loadKeys(local) }
	keys, err := w.loadKeys()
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
	w.xdp, _ = w.lane.port.(*afxdp.Port)
	if w.pin == nil {
		w.neighbours = onSameNIC(s.File, local, far)
	}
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

// followNames periodically resolves the other replicas' host names, until stop is called.
func (w *bootstrap) followNames(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var lookups sync.WaitGroup
	lookups.Go(func() {
		w.names.run(ctx, func(dataplane.Peer) bool { return true },
			func(peer dataplane.Peer, a dataplane.Addr) {
				w.portMu.Lock()
				defer w.portMu.Unlock()
				w.lane.roamer.SetPeerAddr(peer, a)
			})
	})
	return func() {
		cancel()
		lookups.Wait()
	}
}

// ask queries all other replicas: at once in a new round, and then every askPause.
func (w *bootstrap) ask() {
	if w.Nonce() == w.askedNonce && time.Since(w.asked) < askPause {
		return
	}
	for _, e := range w.neighbours {
		w.TakeFromNeighbour(askNeighbour(e))
	}
	if w.xdp != nil { // a wrong queue looks like silent peers
		_ = errors.Join(w.xdp.CheckProgram(), w.xdp.RefreshDriverCounters()) // the last count stays
	}
	var keys seal.Keys
	keys, w.keysErr = w.loadKeys() // an operator may correct the file meanwhile
	if keys != nil {
		w.guard.SetKeys(keys)
	}
	w.asked, w.askedNonce = time.Now(), w.Nonce()
	for i, peer := range w.peers {
		if peer != dataplane.NoPeer {
			text, version := w.Request(i)
			w.lane.sendBootstrap(peer, found.Header{Nonce: w.Nonce(), Index: uint8(i),
				Owner: w.owner, Group: paxos.Group(w.spec.File.Group), Roster: version, From: w.id,
				To: paxos.NodeID(w.List.Servers[i].ID)}, text, w.guard)
		}
	}
}

// receive handles a burst of frames. It reports whether the caller may sleep on the port.
func (w *bootstrap) receive() (idle bool, err error) {
	port := w.lane.port
	port.Flush()
	frames := w.lane.rx[:port.RxBurst(w.lane.rx)]
	defer port.Free(frames)
	for i := range frames {
		f := &frames[i]
		if !found.Is(f.Data) {
			continue
		}
		h, text, drop := w.lane.readBootstrap(f, paxos.Group(w.spec.File.Group), w.guard, nil)
		switch {
		case drop != paxos.DropNone:
			w.refused = cmp.Or(w.refused, drop)
		case !h.Answer && w.pin != nil && w.lane.turnTo(f):
			w.lane.sendBootstrap(f.Peer, h.Reply(), w.Status().Encode(), w.guard)
		case h.Answer && h.Owner == w.owner: // a replica ignores replies under a client's key
			answer, err := found.Parse(text)
			if err != nil {
				w.refused = cmp.Or(w.refused, paxos.DropMessage)
				continue
			}
			w.Take(int(h.Index), h.Nonce, answer)
			err = w.pin.Save(w.Kept())
			if err != nil {
				return false, err
			}
		}
	}
	return len(frames) == 0 && port.Arm(), nil
}

// report logs which nodes are awaited. It returns a conflict that outlasts conflictGrace.
func (w *bootstrap) report() error {
	conflict := w.Conflict()
	if conflict == nil {
		w.conflictFreeAt = time.Now()
	} else if time.Since(w.conflictFreeAt) > conflictGrace {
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

func (w *bootstrap) waits() string {
	text := w.Waits()
	if w.lane.port.Counters().Unsteered > 0 {
		text += "; frames come in on other queues of the NIC: steer them (`wirepaxos nic steer`)"
	}
	if w.refused != paxos.DropNone {
		text += fmt.Sprintf("; frames were dropped (%v): give all nodes the same key and release",
			w.refused)
	}
	if w.keysErr != nil {
		text += fmt.Sprintf("; the old keys stay: %v", w.keysErr)
	}
	return text
}

// result returns the Spec of the bootstrapped cluster.
func (w *bootstrap) result() (Spec, error) {
	s, status := w.spec, w.Status()
	f, err := config.Complete(s.File, w.List, status)
	if err != nil {
		return s, err
	}
	s.File = f
	if w.pin == nil {
		status.ID = status.Servers[0].ID // so that it can be parsed
		f.Charter = status.Encode()
		return s, nil
	}
	given := *w.spec.File
	given.MaxValue = cmp.Or(given.MaxValue, f.MaxValue)
	given.First, given.Firsts = f.First, f.Firsts // set by disaster recovery, not by the operator
	asked := found.Charter{Settings: config.Settings(&given)}
	ignored := asked.Beyond(status.Charter)
	if ignored != "" {
		s.warn("%s has no effect: the cluster was founded with %s", ignored, status.Beyond(asked))
	}
	f.Charter, s.Nodes = status.Encode(), []uint16{status.ID}
	err = w.pin.Update("toml", f.Encode())
	if err != nil {
		s.warn("founded.toml cannot be updated, and is out of date: %v", err)
	}
	return s, nil
}

// readBootstrap wraps found.Read. Without keys it drops frames from IP addresses of neither a peer
// nor a seed, which anybody on the Internet may have sent.
func (l *lane) readBootstrap(f *dataplane.Frame, group paxos.Group, g *seal.Guard,
	seeds []dataplane.Addr) (found.Header, []byte, paxos.Drop) {
	if g == nil && f.Peer == l.unknown {
		from := l.roamer.Source(f).IP
		isSeed := slices.ContainsFunc(seeds, func(a dataplane.Addr) bool { return a.IP == from })
		if from.IsValid() && !isSeed {
			return found.Header{}, nil, paxos.DropSource
		}
	}
	return found.Read(f.Data, group, g)
}

// turnTo makes the peer of a received frame lead to its source, and reports whether it does.
func (l *lane) turnTo(f *dataplane.Frame) bool {
	return f.Peer != l.unknown || l.roamer.SetPeerAddr(l.unknown, l.roamer.Source(f))
}

// sendBootstrap sends a bootstrap frame at once. It drops the frame if the port is full: queries
// are retried.
func (l *lane) sendBootstrap(to dataplane.Peer, h found.Header, status []byte, g *seal.Guard) {
	one := l.bootstrap[:]
	if l.port.MTU() < found.FrameSize || l.port.Alloc(one) == 0 {
		return
	}
	one[0].Peer, one[0].Data = to, found.Write(one[0].Data, h, status, g)
	if l.port.TxBurst(one) == 0 {
		l.port.Free(one)
	}
	l.port.Flush() // before the address of l.unknown changes again
}

package node

import (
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
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/node/internal/wiring"
	"wirepaxos/paxos/seal"
)

// Bootstrap timing.
const (
	askPause      = time.Duration(bootstrap.AskInterval)
	firstReport   = time.Second      // delay before logging which nodes are awaited
	reportPause   = 30 * time.Second // interval at which that line is repeated
	conflictGrace = time.Second      // lets the other node see a conflict before this one exits
)

// Found bootstraps a cluster: it completes, for Open, a Spec whose File has no cluster id and no
// identities. It returns any other Spec unchanged. Nodes names one node, by its id in File.
//
// At its first start a replica joins a running cluster that has it as a member, whatever the file
// lists. If it hears none for a moment, and one replica of the file has Spec.Bootstrap, they all
// create the cluster together. With noFound it only joins. Later starts need no other node. A
// client discovers the cluster at each start, from a member that has a leader or from a replica on
// its own NIC. Found blocks until that is done or ctx ends, and reports the awaited nodes to Warn
// or Log. PROTOCOL.md, "Bootstrap", has the rules.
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
	if err := checkLoops(s, me); err != nil {
		return s, err
	}
	if err := checkKey(s); err != nil {
		return s, err
	}
	w := &founding{spec: s}
	defer w.spec.queueLog().Flush()
	c := storage.BootstrapConfig{File: s.File, Node: me.ID, NoFound: noFound, Join: s.Join,
		Permitted: s.Bootstrap, Draw: sys.Random, Warn: w.spec.warn,
		Now: func() uint64 { return uint64(time.Now().UnixMilli()) }}
	if me.Roles != cluster.Client {
		c.Pin, c.Kept, err = storage.OpenPin(s.StateDir)
		if err != nil {
			return s, err
		}
		defer c.Pin.Close()
		if err := checkStopped(s, c.Kept); err != nil {
			return s, err
		}
	}
	w.Bootstrap, err = storage.ResumeBootstrap(c)
	outcome := control.BootstrapExists
	if err == nil && !w.Done() {
		err = w.wait(ctx)
		if w.IsFounder() {
			outcome = control.BootstrapBegan
		}
	}
	if errors.Is(err, storage.ErrArrived) {
		err = w.awaitRestart(ctx, err)
	}
	if err != nil {
		return s, err
	}
	s.Permit.Report(control.Bootstrap{State: outcome})
	f, id, err := w.Result()
	if err == nil {
		s.File, s.Nodes = f, []uint16{id}
	}
	return s, err
}

// checkKey returns the error that Open would have for a missing key, before anything is written.
func checkKey(s Spec) error {
	local, err := s.endpoint()
	if err != nil || s.KeyFile != "" {
		return err
	}
	return s.checkKeyless(local)
}

// checkStopped returns the error that Open would have if the directory's node runs at another
// address. The bootstrap would first record a move that never happens.
func checkStopped(s Spec, kept *bootstrap.Status) error {
	list, err := config.Charter(s.File)
	if err != nil || kept == nil || kept.Phase != bootstrap.Begun ||
		kept.Node(kept.ID).Address == list.Node(s.Nodes[0]).Address {
		return err
	}
	state, err := statedir.OpenState(s.StateDir, kept.Cluster, s.File.Split()[0].Group, kept.ID)
	if err == nil {
		state.Close()
	}
	return err
}

// checkLoops returns the error that Open would have for a core or for real-time priority, so that
// the operator does not learn of it only when the last peer has started.
func checkLoops(s Spec, me cluster.Node) error {
	groups := s.File.Split()
	if me.Roles == cluster.Client { // it may run only one of them
		groups = groups[:1]
	}
	for _, s.File = range groups {
		local, err := s.endpoint()
		if err != nil {
			return err
		}
		c := dataplane.LoopConfig{Name: fmt.Sprint("node ", me.ID), Core: dataplane.NoCore,
			FIFO: s.Hold.FIFO}
		if cores := coresOf(&s, local); len(cores) > 0 {
			c.Core = cores[0]
		}
		if _, err := dataplane.NewLoop(c, (*Node)(nil)); err != nil { // it never runs
			return err
		}
	}
	return nil
}

// founding gives a bootstrap.Run the network, the keys and the clock of this machine.
type founding struct {
	*storage.Bootstrap
	spec       Spec
	guard      *seal.Guard // nil: it has no keys
	loadKeys   func() (seal.Keys, error)
	keysErr    error // of the last reading
	port       dataplane.Port
	xdp        *afxdp.Port        // that port; nil: it is another kind
	neighbours []cluster.Endpoint // the replicas on a client's NIC
	portMu     sync.Mutex         // guards the port
	names      *wiring.Resolver

	refreshed, conflictFreeAt time.Time
	text                      string // names the awaited nodes
	reportDue                 time.Time
}

// wait exchanges bootstrap frames until the cluster has started.
func (w *founding) wait(ctx context.Context) (err error) {
	err = w.open()
	if errors.Is(err, errNoNetwork) && len(w.List.Servers) == 1 { // no cluster can claim it
		return w.waitAlone(ctx)
	}
	if err != nil {
		return err
	}
	defer func() {
		if w.xdp != nil && err == nil {
			_ = w.xdp.CloseKeepingProgram() // for Open
		}
		_ = w.port.Close()
	}()
	defer w.followNames(ctx)()
	w.conflictFreeAt = time.Now()
	for !w.Done() {
		if ctx.Err() != nil {
			return fmt.Errorf("%w while %s", context.Cause(ctx), w.waits())
		}
		w.portMu.Lock()
		w.refresh()
		idle, err := false, w.followPermit()
		if err == nil {
			idle, err = w.Step(dataplane.Now())
		}
		w.portMu.Unlock()
		if idle {
			// A signal only shortens the sleep.
			_, _ = unix.Poll(dataplane.PollFDs(w.port), int(askPause.Milliseconds()))
		}
		err = errors.Join(err, w.report())
		if err != nil {
			return err
		}
	}
	return nil
}

var errNoNetwork = fmt.Errorf("the bootstrap needs a network with frames of %d bytes: raise "+
	"mtu, or write a cluster file with identities", bootstrap.FrameSize)

// open opens the port of the first group, with the other replicas as its peers.
func (w *founding) open() error {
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
		w.guard = seal.New(seal.Config{Keys: keys})
	}
	far := slices.DeleteFunc(s.File.Endpoints(), func(e cluster.Endpoint) bool {
		return e.Key == local.Key || w.List.Node(e.Nodes[0].ID).ID == 0
	})
	config := s.wiring(local, w.NoFound || w.Join || w.Address == "")
	config.Brief = true
	wires, err := wiring.OpenNIC(config, far)
	if err != nil {
		return err
	}
	if len(wires.Ports) == 0 || wires.Ports[0].MTU() < bootstrap.FrameSize {
		wires.Close()
		return fmt.Errorf("%s: %w", s.File.Name, errNoNetwork)
	}
	w.port, w.names = wires.Ports[0], wires.Names
	w.xdp, _ = w.port.(*afxdp.Port)
	if w.Address == "" {
		w.neighbours = wiring.OnSameNIC(s.File, local, far)
	}
	peers := slices.Repeat([]dataplane.Peer{dataplane.NoPeer}, len(w.List.Servers))
	for i, n := range w.List.Servers {
		for _, e := range far {
			if e.Has(n.ID) {
				peers[i] = wires.Ways[e.Key].Peer
			}
		}
	}
	w.Connect(w.port, peers, w.guard)
	return nil
}

// followNames periodically resolves the other replicas' host names, until stop is called.
func (w *founding) followNames(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var lookups sync.WaitGroup
	lookups.Go(func() {
		w.names.Run(ctx, func(dataplane.Peer) bool { return true },
			func(peer dataplane.Peer, a dataplane.Addr) {
				w.portMu.Lock()
				defer w.portMu.Unlock()
				w.port.(dataplane.Roamer).SetPeerAddr(peer, a)
			})
	})
	return func() {
		cancel()
		lookups.Wait()
	}
}

// refresh looks at what may change outside the port, once in askPause.
func (w *founding) refresh() {
	if time.Since(w.refreshed) < askPause {
		return
	}
	w.refreshed = time.Now()
	for _, e := range w.neighbours {
		w.TakeFromNeighbour(wiring.AskNeighbour(e))
	}
	if w.xdp != nil { // a wrong queue looks like silent peers
		_ = errors.Join(w.xdp.CheckProgram(), w.xdp.RefreshDriverCounters()) // the last count stays
	}
	var keys seal.Keys
	keys, w.keysErr = w.loadKeys() // an operator may correct the file meanwhile
	if keys != nil {
		w.guard.SetKeys(keys)
	}
}

// report logs which nodes are awaited. It returns a conflict that outlasts conflictGrace.
func (w *founding) report() error {
	conflict := w.Conflict()
	if conflict == nil || !w.spec.Bootstrap { // an operator's command shows it, and can go on
		w.conflictFreeAt = time.Now()
	} else if time.Since(w.conflictFreeAt) > conflictGrace {
		return conflict
	}
	text := w.waits()
	w.spec.Permit.Report(w.progress(text))
	text += w.adviseBootstrap()
	if text != w.text && w.spec.Waits != nil {
		w.spec.Waits(text)
	}
	if text != w.text || w.OnlyListens() {
		w.text, w.reportDue = text, time.Now().Add(firstReport)
	} else if time.Now().After(w.reportDue) {
		w.reportDue = time.Now().Add(reportPause)
		w.spec.warn("%s", text)
	}
	return nil
}

func (w *founding) waits() string {
	text := w.Waits()
	if w.port == nil {
		return text
	}
	if w.port.Counters().Unsteered > 0 && w.xdp.SlowFD() < 0 {
		text += "; frames come in on other queues of the NIC: steer them (`wirepaxos nic steer`)"
	}
	if why := whyNoFrame(w.spec.File, w.port.Counters()); why != "" {
		text += "; " + why
	}
	if w.keysErr != nil {
		text += fmt.Sprintf("; the old keys stay: %v", w.keysErr)
	}
	return text
}

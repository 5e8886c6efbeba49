package sim

import (
	"fmt"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/seal"
)

// server is a machine of a history. It starts as `paxoskv serve --peers` does: through the
// bootstrap, from nothing but its command line and its disk.
type server struct {
	*machine
	h    *history
	line commandLine

	founding *storage.Bootstrap // nil: it is off, or runs its roles
	waitsOn  *addressedPort     // the port of founding
	app      *ledger            // of the running process
	visit    *visit             // of a visitor, in place of app
	astray   bool               // it runs another cluster than the members do

	shared    sharedMemory
	votedWith *disk // the disk that it had when it was last seen to vote

	observe func(node.Stepped) // as in node.Config
}

// commandLine is the flags of a server. The zero value is that of a machine that is not installed.
type commandLine struct {
	peers     string
	id        uint16
	noFound   bool
	bootstrap bool
}

func (v *server) String() string { return v.name }

func (v *server) isOff() bool { return !v.up() && v.founding == nil }

// boot starts the process, unless it runs. A start may fail only on a faulty disk.
func (v *server) boot() {
	if !v.isOff() || v.w.over() {
		return
	}
	v.w.trace.event(v.machine, "starts with %+v", v.line)
	v.clock.restart()
	f, err := cluster.FromPeers(v.line.peers, v.w.plan.settings...)
	c := storage.BootstrapConfig{File: f, Node: v.line.id, NoFound: v.line.noFound, Draw: v.draw,
		Permitted: v.line.bootstrap,
		Now:       func() uint64 { return 1 + uint64(v.w.now/ms) },
		Warn:      func(format string, args ...any) { v.w.trace.event(v.machine, format, args...) }}
	if err == nil && v.visit == nil {
		c.Pin, c.Kept, err = storage.ReadPin(v.founded())
	}
	var r *storage.Bootstrap
	if err == nil {
		r, err = storage.ResumeBootstrap(c)
	}
	if err == nil && r.Done() {
		err = v.open(r)
	} else if err == nil {
		v.connect(r, f)
	}
	v.checkStart(err)
}

// founded returns the files of the bootstrap state.
func (v *server) founded() *statedir.State {
	return statedir.NewState(v.disk, stateDir, 0, 0, 0).Founded()
}

func (v *server) draw() uint64 { return max(1, v.random.next()) }

func (v *server) checkStart(err error) {
	switch {
	case err == nil:
	case v.disk.isImpaired():
		v.halt()
	default:
		v.w.suite.Fail("start", "%v does not start: %v", v, err)
	}
}

// connect lets a bootstrap talk to the servers of its list.
func (v *server) connect(r *storage.Bootstrap, f *cluster.File) {
	far := otherEndpoints(f, v.line.id)
	var peers []dataplane.Peer
	for _, n := range r.List.Servers {
		i := slices.IndexFunc(far, func(e cluster.Endpoint) bool { return e.Has(n.ID) })
		peers = append(peers, dataplane.Peer(i))
		if i < 0 {
			peers[len(peers)-1] = dataplane.NoPeer
		}
	}
	var guard *seal.Guard
	if v.h.keys != nil {
		guard = seal.New(seal.Config{Keys: v.h.keys})
	}
	v.founding, v.waitsOn = r, v.openAddressed(far)
	r.Connect(v.waitsOn, peers, guard)
	v.stepFounding(r)
}

func otherEndpoints(f *cluster.File, id uint16) []cluster.Endpoint {
	return slices.DeleteFunc(f.Endpoints(), func(e cluster.Endpoint) bool { return e.Has(id) })
}

// stepFounding polls a bootstrap until it is done, and then starts the roles.
func (v *server) stepFounding(r *storage.Bootstrap) {
	if v.founding != r {
		return
	}
	var err error
	if v.pausedUntil <= v.w.now {
		_, err = r.Step(v.clock.local(v.w.now))
	}
	if err == nil && r.Done() {
		v.halt()
		err = v.open(r)
	}
	v.checkStart(err)
	pause := v.random.between(1*ms, 4*ms)
	if v.w.profile.ordinary { // an empty node may wait for most of such a run
		pause *= 5
	}
	v.w.events.Add(v.w.now+pause, func() { v.stepFounding(r) })
}

// open starts the roles, as node.Open does.
func (v *server) open(r *storage.Bootstrap) error {
	f, id, err := r.Result()
	if err != nil {
		return err
	}
	far, ways := otherEndpoints(f, id), map[string]node.Way{}
	for i := len(f.Acceptors()); i < paxos.MaxAcceptors; i++ {
		far = append(far, cluster.Endpoint{Key: fmt.Sprint("spare ", i)})
	}
	for i, e := range far {
		ways[e.Key] = node.Way{Peer: dataplane.Peer(i)}
	}
	port := v.openAddressed(far)
	v.file, v.ids, v.writes = f, []uint16{id}, nil
	c := node.Config{
		Spec:  node.Spec{File: f, Nodes: v.ids, Observe: v.observe},
		Ports: v.ports(port), Ways: ways, MTU: f.MTU, Now: v.clock.local(v.w.now),
		Draw: v.draw, Keys: v.h.keys, Started: v.startTime(),
		State: func(id uint16) (*statedir.State, error) {
			return statedir.NewState(v.disk, stateDir, f.Cluster, f.Group, id), nil
		},
		WriteState: v.writeLater, LogStore: v.logStore, LogWaits: v.writeLog,
		Scratch: v.disk.scratch, Sizes: v.w.plan.sizes, Memory: v.w.memory.Bytes,
		Patience: v.w.plan.coalesceNs, LibraryLevel: paxos.LibraryLevel,
		Notify: v.onNotice, Reports: true, Place: v.mountPoint,
	}
	if v.visit != nil {
		c.Client = v.visit.spec()
	} else {
		v.app, err = newLedger(v, &c)
	}
	if err == nil {
		err = v.run(c, &nicPort{Port: port.Port, m: v.machine})
	}
	if err != nil {
		port.Close()
		return err
	}
	if v.visit == nil {
		v.app.finishStart()
	}
	v.launch()
	v.h.checkCluster(v)
	return nil
}

const admittedVoters = "voters that were admitted"

func (v *server) onNotice(n node.Notice) {
	v.w.trace.event(v.machine, "%v: %v", n.Role, n.Event)
	if n.Event.Kind == paxos.EventLetIn {
		v.w.features[admittedVoters]++
	}
	if n.Event.Kind == paxos.EventRestored && v.w.profile.followers {
		v.w.features[statesTaken]++
	}
	if n.Event.Kind == paxos.EventLeading {
		v.w.leaders++
		v.w.leadersInFaults++ // they never end
	}
}

// halt ends the process at any point of what it does.
func (v *server) halt() {
	if v.up() {
		v.crash()
	} else if v.founding != nil {
		v.waitsOn.Close()
		v.founding = nil
	}
}

// kill ends the process as SIGKILL does. The machine keeps its power, so no write is torn.
func (v *server) kill() {
	if !v.up() {
		v.halt()
		return
	}
	v.w.trace.event(v.machine, "is killed")
	v.logs, v.disk.scratches = v.logs[:0], nil
	v.release()
}

// lookUpNames resolves the names of the peers again, as node.Process does.
func (v *server) lookUpNames() {
	if v.up() {
		v.node.LookUpNames(v.clock.local(v.w.now), v.resolve)
		return
	}
	if v.founding == nil { // its start has failed
		return
	}
	for i, e := range v.waitsOn.far {
		v.waitsOn.SetPeerAddr(dataplane.Peer(i), v.addressOf(e))
	}
}

// wipe ends the process, and gives the machine an empty disk.
func (v *server) wipe() {
	v.halt()
	v.w.trace.event(v.machine, "loses its disk")
	v.disk, v.astray = newDisk(), false
}

// unready says why the server does not call itself ready; nil: it does.
func (v *server) unready() []string {
	switch {
	case v.up():
		return v.node.Unready(v.clock.local(v.w.now))
	case v.founding != nil:
		return []string{v.founding.Waits()}
	}
	return []string{"it is off"}
}

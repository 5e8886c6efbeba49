package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"syscall"

	"wirepaxos/cmd/paxoskv/internal/garbage"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/replica"
)

// Options are the operator's settings for a replica and its client ports.
type Options struct {
	// Config has the replica's settings. Run adds the state machine and its hooks. Insecure also
	// allows a password without a key, and Info also gets where the store serves.
	replica.Config

	Listen, Announce string // addresses for clients, as host:port
	SentinelListen   string // address of the Sentinel-only port; "": none
	ReadOnlyListen   string // address of the read-only port; "": none
	PasswordFile     string // "": clients need no password, and have to be on this machine
	Cert, Key        string // files for TLS; "": none
	MaxMemory        uint64 // see Config, also for the next three
	Gauge            Gauge
	Sharers          int
	Primary          string
	Version          string
	// Opened, if not nil, receives the replica's status function once the replica is open.
	Opened func(status func() ([]*control.Status, error))

	limits *limits // see Set; nil: defaultLimits
}

// Run serves clients until ctx ends. Then it hands over leadership and the master's role, and
// answers the commands in flight. An error is one line that says what to do. On SIGHUP it reads the
// files of key, password and certificate again.
//
// Once ctx has ended, Run does not wait for the replay of the journal (the learner's log of
// delivered values), or for a command that has been applying for over a second. The process should
// exit then: its files are safe at any time.
func Run(ctx context.Context, o Options) error {
	c := Config{Node: o.Node, Quorum: len(o.File.FirstAcceptors())/2 + 1, MaxMemory: o.MaxMemory,
		Sharers: o.Sharers, Gauge: o.Gauge,
		Primary: o.Primary, TLS: o.Cert != "", Version: o.Version,
		Warn: o.Warn, Durable: o.File.Storage == cluster.StorageWAL,
		firstLimits: o.limits, info: o.Info}
	c.secrets = &secrets{}
	if err := o.prepare(ctx, c.secrets); errors.Is(err, context.Canceled) {
		return nil
	} else if err != nil {
		return err
	}
	if o.PasswordFile != "" {
		c.Password = (*c.secrets.passwords.Load())[0]
	}
	listeners, err := o.listenAll(&c, net.Listen)
	if err != nil {
		return err
	}
	s := New(c)
	if !s.sentinel.HasHost() {
		o.Warn("this machine has no address to tell clients and other replicas, so this replica " +
			"names itself as the master: name one with --announce")
	}
	want, files := s.limits.Load().clients, s.readFiles()
	if want != defaultLimits.clients && want > int64(files.Clients) {
		o.Warn("--maxclients is %d, but the limit of %d open files allows only %d clients: raise "+
			"it (ulimit -n, LimitNOFILE)", want, files.Limit, files.Clients)
	}
	s.expectOthers(o.File)
	return s.supervise(ctx, func() error { return s.openAndServe(ctx, &o, listeners) })
}

// openAndServe opens the replica, and serves clients until ctx ends.
func (s *Server) openAndServe(ctx context.Context, o *Options, listeners []net.Listener) error {
	hangUps := make(chan os.Signal, 1) // buffers a SIGHUP that arrives while the replica opens
	if o.KeyFile+o.PasswordFile+o.Cert != "" {
		signal.Notify(hangUps, syscall.SIGHUP)
		defer signal.Stop(hangUps)
	}
	loop, err := s.openLoop()
	if err != nil {
		closeListeners(listeners)
		return err
	}
	c := o.Config
	c.Machine, c.Level = &s.gcScheduler, store.Level
	c.Status, c.Stalled = s.status, s.setStalled
	c.Guest, c.Memory = loop, new(largeMemory)
	defer garbage.OnShortage(s.relieve)()
	r, err := replica.Open(c)
	if err != nil {
		loop.Close()
		closeListeners(listeners)
		return err
	}
	if o.File.Storage != cluster.StorageWAL {
		o.Warn("%s has storage = %q: all data is lost if most replicas end at once; write "+
			"storage = \"wal\" before the first start", o.File.Name, o.File.Storage)
	}
	if o.Info != nil {
		o.Info(fmt.Sprintf("node %d of cluster 0x%016x takes clients at %s; its state is in %s",
			o.Node, o.File.Cluster, listeners[0].Addr(), o.StateDir))
	}
	debug.FreeOSMemory() // a replica makes much garbage while it starts
	go func() {
		if err := node.TellReady(); err != nil {
			o.Warn("%v", err)
		}
	}()
	if o.Opened != nil {
		o.Opened(func() ([]*control.Status, error) {
			status, err := r.Status()
			return []*control.Status{status}, err
		})
	}
	defer context.AfterFunc(ctx, s.shutDown)()
	go s.gcScheduler.collectEarly(s.ended, runtime.GC)
	go s.secrets.reload(ctx, o, r, hangUps)
	return s.Serve(r, listeners...)
}

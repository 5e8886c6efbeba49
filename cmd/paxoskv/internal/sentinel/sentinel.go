// Package sentinel makes each replica a Redis Sentinel.
//
// The replicas announce their addresses through the log (peers.go), watch each other at these
// addresses (heartbeat.go), and agree on one that all of them name as the master (primary.go).
// Clients ask for the outcome (view.go), and subscribe to its changes (events.go). Their
// connections belong to package server.
package sentinel

import (
	"context"
	"sync/atomic"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/wait"
)

// Config describes the replica of a Sentinel. Any goroutine may call its functions.
type Config struct {
	Name, RunID string // of the master, and of this process
	// These are as in server.Config.
	Node                                      uint16
	Address, SentinelAddress, ReadOnlyAddress string
	TLS, Alone                                bool

	Lost    func() error                      // why the replica has no quorum, or nil
	Quorum  func() int                        // the size of a majority
	Timeout func(time.Duration) time.Duration // extends a timeout on a slow path
	Submit  func(*store.Request) error
	Deposed func() // this master was partitioned, and has been replaced
	// Publish sends an event to the subscribers of the Sentinel-only port, or of the other ports.
	Publish func(dedicated bool, channel, message string)
}

// Sentinel knows the replicas and their primary. It is safe for concurrent use.
type Sentinel struct {
	Config
	Stopping atomic.Bool // shutting down: report as down, and do not bid to be the master

	ended   context.Context
	peers   peers
	primary primary
}

// New returns a Sentinel that works until ctx ends. The caller starts Run.
func New(ctx context.Context, c Config) *Sentinel {
	return &Sentinel{Config: c, ended: ctx, peers: peers{all: map[uint16]*peer{}},
		primary: primary{changed: make(chan struct{}, 1), settled: make(chan struct{})}}
}

// Agreed returns the address of the primary according to the log, or "".
func (s *Sentinel) Agreed() string {
	agreed, _ := s.primary.get()
	return agreed.Address
}

func (s *Sentinel) sleep(d time.Duration) { _ = wait.Sleep(s.ended, d) }

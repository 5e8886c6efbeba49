// Write runs the only replica of a ledger, submits commands in all ways that its release has, and
// prints the state.
//
//	write CLUSTER-FILE KEY STATE-DIR LEVEL [STEP...]
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"math"
	"os"
	"strconv"
	"sync"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/replica"
	"wirepaxos/paxos/replica/internal/storedtest"
)

var ctx = context.Background()

type service struct {
	*replica.Replica
	file *cluster.File
	key  string
}

var steps = map[string]func(s *service){
	"large":      func(s *service) { s.submit(large("whole")) },
	"timers":     timers,
	"unfinished": unfinished,
	"stalled":    stalled,
	"plain":      plain,
}

var configure = func(*replica.Config) {}

func main() {
	f, _, err := cluster.Load(os.Args[1])
	must(err)
	level, err := strconv.Atoi(os.Args[4])
	must(err)
	largeBytes = 200_000 * int(f.MaxValue) / 256
	s := &service{file: f, key: os.Args[2]}
	ledger := &storedtest.Ledger{}
	c := replica.Config{File: f, Node: 1, KeyFile: s.key, StateDir: os.Args[3], Machine: ledger,
		Level: uint32(level), Warn: log.Printf}
	configure(&c)
	s.Replica, err = replica.Open(c)
	must(err)
	must(s.Read(ctx, func() {}))
	time.Sleep(3 * time.Second) // for the level and its checkpoint; the test checks both
	for _, name := range os.Args[5:] {
		steps[name](s)
		s.submit([]byte(name + " done"))
	}
	must(s.Read(ctx, func() { fmt.Print(ledger.Report()) }))
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func (s *service) submit(command []byte) {
	_, err := s.Submit(ctx, command)
	must(err)
}

// large returns a command with several times as many parts as may be in flight.
func large(name string) []byte { return bytes.Repeat([]byte(name), largeBytes/len(name)) }

var largeBytes int

func timers(s *service) {
	s.submit([]byte(storedtest.Timers))
	time.Sleep(time.Second)
}

// unfinished leaves the first parts of a command behind. During Peek they get no answer.
func unfinished(s *service) {
	brief, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	s.Peek(func() {
		_, err := s.Submit(brief, large("unfinished"))
		if !errors.Is(err, replica.ErrNotApplied) {
			log.Fatalf("the command was to stay unfinished: %v", err)
		}
	})
}

// stalled submits a command whose later parts come after the first ones may have expired.
func stalled(s *service) {
	var submitting sync.WaitGroup
	s.Peek(func() {
		submitting.Go(func() { s.submit(large("stalled")) })
		time.Sleep(33 * time.Second)
		submitting.Go(func() { s.submit([]byte("between")) }) // parts expire only at another value
		time.Sleep(time.Second)
	})
	submitting.Wait()
}

// lookalike is a plain client that submits one value in the form of a command.
type lookalike struct {
	sent bool
	done chan struct{}
}

func (l *lookalike) Fill(_ paxos.Time, c *client.Client) {
	l.sent = l.sent || c.Submit(0, []byte("\x01lookalike"))
}
func (l *lookalike) Done(paxos.Time, *client.Outcome) { close(l.done) }
func (l *lookalike) Deadline() paxos.Time             { return math.MaxInt64 }

func plain(s *service) { s.submitFrom(2, node.ClientSpec{}) }

// submitFrom runs a lookalike on another node. Its session stays open.
func (s *service) submitFrom(id uint16, c node.ClientSpec) {
	l := &lookalike{done: make(chan struct{})}
	c.Source = l
	c.Sessions = 1
	c.Outstanding = 1
	c.MaxValue = 16
	p, err := node.Open(node.Spec{File: s.file, Nodes: []uint16{id}, KeyFile: s.key,
		Core: node.CoreOfFile, StateDir: os.Args[3], Client: &c})
	must(err)
	go func() { must(p.Run()) }()
	<-l.done
}

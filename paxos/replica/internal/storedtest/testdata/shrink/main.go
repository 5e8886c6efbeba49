// Shrink runs two replicas of a ledger, and removes the second under load.
//
//	shrink complete PEERS STATE-DIR-1 STATE-DIR-2        prints the state after the removal
//	shrink crash CLUSTER-FILE STATE-DIR-1 STATE-DIR-2    exits before the removal takes effect
//	shrink restart CLUSTER-FILE STATE-DIR-1 STATE-DIR-2  prints the state after such a crash
package main

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"sync"
	"time"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/replica"
	"wirepaxos/paxos/replica/internal/storedtest"
)

var ctx = context.Background()

var (
	ledger storedtest.Ledger // of the first replica
	modes  = map[string]func(){"complete": complete, "crash": crash, "restart": restart}
)

func main() { modes[os.Args[1]]() }

func complete() {
	r := openBoth()
	stop := load(r)
	removeSecond()
	stop()
	time.Sleep(2 * time.Second) // for the state record
	fmt.Print(storedtest.Members(status(r)))
	must(r.Read(ctx, func() { fmt.Print(ledger.Report()) }))
}

func crash() {
	r := openBoth()
	load(r)
	go removeSecond()
	for status(r).Proposers[0].Members.Epoch == 1 {
		time.Sleep(time.Millisecond)
	}
	_, err := r.Submit(ctx, []byte("in the tail"))
	must(err)
}

func restart() {
	r := open(1, &ledger)
	time.Sleep(time.Second) // without a quorum it applies only its journal
	var journaled int
	r.Peek(func() { journaled = len(ledger.Lines) })
	open(2, &storedtest.Ledger{})
	must(r.Read(ctx, func() {
		if len(ledger.Lines) == journaled {
			log.Fatal("the crash has left no command that is only in the votes: record again")
		}
		fmt.Print(ledger.Report())
	}))
}

// openBoth returns the first replica, which leads.
func openBoth() *replica.Replica {
	opened := make(chan *replica.Replica)
	go func() { opened <- open(2, &storedtest.Ledger{}) }()
	first := open(1, &ledger)
	second := <-opened
	time.Sleep(5 * time.Second) // for the level, its checkpoint and the first roster
	second.StepDown(ctx)
	return first
}

func open(id uint16, m replica.Machine) *replica.Replica {
	f, err := loadCluster()
	must(err)
	r, err := replica.Open(replica.Config{File: f, Node: id, StateDir: os.Args[2+id], Machine: m,
		Level: 1, Control: socket(id), Warn: log.Printf})
	must(err)
	return r
}

func loadCluster() (*cluster.File, error) {
	if os.Args[1] == "complete" {
		return cluster.FromPeers(os.Args[2], storedtest.ShortDistance)
	}
	f, _, err := cluster.Load(os.Args[2])
	return f, err
}

func socket(id uint16) string { return filepath.Join(os.TempDir(), fmt.Sprint(id, ".sock")) }

func removeSecond() {
	_, err := control.ChangeMembers([]string{socket(1), socket(2)}, 0, "2", "0",
		func(line string) { log.Print(line) })
	must(err)
}

// load submits commands until stop is called. Enough of them wait at once to fill long batches.
func load(r *replica.Replica) (stop func()) {
	running, cancel := context.WithCancel(ctx)
	var submitting sync.WaitGroup
	for range 32 {
		submitting.Go(func() {
			for running.Err() == nil {
				_, err := r.Submit(ctx, bytes.Repeat([]byte("load"), 50))
				must(err)
			}
		})
	}
	return func() {
		cancel()
		submitting.Wait()
	}
}

func status(r *replica.Replica) *control.Status {
	s, err := r.Status()
	must(err)
	return s
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

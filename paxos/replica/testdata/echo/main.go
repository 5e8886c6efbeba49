// Echo is a service whose results repeat the request. A test builds it with two releases.
//
//	echo PEERS KEY ID DIR    a replica, until its input ends
//	echo PEERS KEY load      a client that keeps the replicas busy
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/replica"
)

type echo struct{}

func (echo) Query(query []byte) []byte         { return bytes.Repeat(query, 300) }
func (echo) Restore(io.Reader) error           { return nil }
func (echo) Checkpoint() func(io.Writer) error { return func(io.Writer) error { return nil } }

// slow is a command that takes time.
const slow = "slow"

func (e echo) Apply(c replica.Command) []byte {
	if string(c.Data) == slow {
		time.Sleep(10 * time.Millisecond)
		return nil
	}
	return e.Query(c.Data)
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	f, err := cluster.FromPeers(os.Args[1], "storage=memory", "leader_timeout=1s")
	must(err)
	if os.Args[3] == "load" {
		load(f)
		return
	}
	id, err := strconv.Atoi(os.Args[3])
	must(err)
	c := replica.Config{File: f, KeyFile: os.Args[2], Node: uint16(id), StateDir: os.Args[4],
		Machine: echo{}}
	must(json.Unmarshal([]byte(`{"Bootstrap": true}`), &c)) // earlier releases lack the field
	_, err = replica.Open(c)
	must(err)
	_, err = io.Copy(io.Discard, os.Stdin)
	must(err)
}

// load has many callers submit slow commands, far more than a replica's backlog. It prints how many
// commands were passed over: half as many later ones as there are callers were answered first.
func load(f *cluster.File) {
	const callers, commands = 60, 400
	ctx := context.Background()
	c, err := replica.Dial(ctx, replica.ClientConfig{File: f, KeyFile: os.Args[2]})
	must(err)
	defer c.Close()
	var (
		running  sync.WaitGroup
		begun    atomic.Int64
		mu       sync.Mutex
		answered []int64
		passed   int
	)
	for range callers {
		running.Go(func() {
			for n := begun.Add(1); n <= commands; n = begun.Add(1) {
				_, err := c.Submit(ctx, []byte(slow))
				must(err)
				mu.Lock()
				if countAbove(answered, n) >= callers/2 {
					passed++
				}
				answered = append(answered, n)
				mu.Unlock()
			}
		})
	}
	running.Wait()
	fmt.Println(passed)
}

func countAbove(numbers []int64, limit int64) (count int) {
	for _, n := range numbers {
		if n > limit {
			count++
		}
	}
	return count
}

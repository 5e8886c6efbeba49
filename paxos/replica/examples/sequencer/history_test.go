package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/replica"
	"wirepaxos/paxos/seal"
)

// withLoss in the environment makes a sequencer lose datagrams.
const withLoss = "SEQUENCER_TEST_LOSS"

// loseDatagrams has the kernel drop 1 in 64 datagrams for each UDP socket of this process. It
// returns the number of such sockets.
func loseDatagrams() (sockets int) {
	const loadRandom = 0xfffff000 + 56 // SKF_AD_OFF + SKF_AD_RANDOM
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: loadRandom},
		{Code: unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K, K: 63, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 1<<32 - 1}, {Code: unix.BPF_RET | unix.BPF_K}}
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	files, _ := os.ReadDir("/proc/self/fd")
	for _, f := range files {
		fd, _ := strconv.Atoi(f.Name())
		protocol, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PROTOCOL)
		if protocol == unix.IPPROTO_UDP && unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET,
			unix.SO_ATTACH_FILTER, program) == nil {
			sockets++
		}
	}
	return sockets
}

// history checks calls as they end. The numbers order all of them. So they are linearizable if no
// number is taken twice, and no result is below one that anybody had when its call began.
type history struct {
	mu      sync.Mutex
	highest uint64 // of all results
	begun   uint64 // commands
	taken   map[uint64]bool
	ended   []int // calls, by client
}

// run makes calls of all kinds until ctx ends.
func (h *history) run(ctx context.Context, t *testing.T, id int, c *replica.Client) {
	var seen uint64
	for i := id; ; i++ {
		h.mu.Lock()
		call := c.Query
		floor := h.highest
		writes := i%4 == 0
		if writes {
			call = c.Submit
			floor++
			h.begun++
		} else if i%4 == 1 {
			call, floor = c.QueryStale, seen
		}
		h.mu.Unlock()
		result, err := call(ctx, nil)
		if err != nil {
			if ctx.Err() == nil {
				t.Errorf("call %d of client %d: %v", i, id, err)
			}
			return
		}
		n := binary.BigEndian.Uint64(result)
		h.mu.Lock()
		isRepeated := writes && h.taken[n]
		if n < floor || n > h.begun || isRepeated {
			t.Errorf("call %d of client %d has %d, want %d to %d, and a command a new number",
				i, id, n, floor, h.begun)
		}
		h.taken[n] = h.taken[n] || writes
		seen, h.highest = max(seen, n), max(h.highest, n)
		h.ended[id]++
		h.mu.Unlock()
	}
}

func until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	stalltest.Poll{Pause: 10 * time.Millisecond}.Await(t, what, func() bool {
		if t.Failed() {
			t.FailNow()
		}
		return holds()
	})
}

// progress waits until each client has made some more calls.
func (h *history) progress(t *testing.T) {
	t.Helper()
	h.mu.Lock()
	before := slices.Clone(h.ended)
	h.mu.Unlock()
	until(t, "the clients go on", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return slices.EqualFunc(before, h.ended, func(a, b int) bool { return b >= a+40 })
	})
}

// replaceFirst replaces the first replica by one at an address, and then kills it.
func (r *rig) replaceFirst(t *testing.T, address string) {
	sockets := []string{r.path("control", 0), r.path("control", 1), r.path("control", 2)}
	var added *control.MembersAnswer
	until(t, "the leader takes the change", func() bool {
		var err error
		added, err = control.ChangeMembers(sockets, 0, strings.Split(r.peers, ",")[0], address,
			func(string) {})
		return err == nil
	})
	r.peers, sockets = added.Peers, append(sockets, r.path("control", 3))
	r.start("", r.sequencer("-id", fmt.Sprint(added.Added), "-state-dir", r.path("state", 3),
		"-control", sockets[3]))
	until(t, "the new member votes", func() bool {
		m, err := control.AskMembers(sockets, 0)
		return err == nil && !m.Changing && len(m.Acceptors) == 3 &&
			slices.ContainsFunc(m.Acceptors, func(a control.MemberStatus) bool {
				return a.Address == address && a.Votes && !a.CatchingUp
			})
	})
	r.replicas[0].Kill()
}

// Clients with the callers' key write and query while datagrams are lost, and replicas are paused,
// killed and replaced.
func TestLongHistoryIsLinearizable(t *testing.T) {
	tier.Long(t)
	t.Setenv(withLoss, "1")
	port, err := cluster.FreePorts(4)
	must(t, err)
	at := func(i uint16) string { return fmt.Sprint("127.0.0.1:", port+i) }
	r := newRig(t, nil, at(0), at(1), at(2))
	keys, err := seal.Load(r.path("key", 0))
	must(t, err)
	keys, err = keys.ForCallers()
	must(t, err)
	must(t, os.WriteFile(r.path("key", 1), []byte(keys.String()), 0o600))
	for i := range r.replicas {
		r.startReplica(i)
	}
	r.leader()

	h := &history{taken: map[uint64]bool{}, ended: make([]int, 4)}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	for id := range h.ended {
		c, err := replica.Dial(ctx, replica.ClientConfig{Peers: r.peers, KeyFile: r.path("key", 1)})
		must(t, err)
		defer c.Close()
		running.Go(func() { h.run(ctx, t, id, c) })
	}
	defer stop() // before the clients are closed
	if loseDatagrams() == 0 {
		t.Skip("this kernel has no socket filters")
	}
	for i := range r.replicas {
		r.replicas[i].Pause()
		h.progress(t)
		r.replicas[i].Resume()
		h.progress(t)
		leader := r.leader()
		r.replicas[leader].Kill()
		h.progress(t)
		r.startReplica(leader)
		r.leader()
	}
	r.replaceFirst(t, at(3))
	r.replicas[1].Kill() // the new member is needed now
	h.progress(t)
	stop()
	running.Wait()
	t.Logf("the clients made %v calls, and took %d numbers", h.ended, h.highest)
}

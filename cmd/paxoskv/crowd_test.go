package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"wirepaxos/internal/redistest"
	"wirepaxos/internal/seedtest"
	"wirepaxos/internal/tier"
)

var (
	crowdProgram = flag.String("crowd.program", "", "the paxoskv that the crowds' tests run")
	crowdMixes   = flag.Int("crowd.mixes", 12, "how many mixes TestLongCrowds draws")
)

// crowdTime is how long one mix of clients runs.
const crowdTime = 4 * time.Second

// Under its defaults the store outlives any mix of clients, and serves a small command throughout.
// The crowds take all cores of a small machine, so this is no test to run beside others.
func TestLongCrowds(t *testing.T) {
	tier.Long(t)
	r := seedtest.Rand(t)
	s := startContained(t, 256<<20<<r.IntN(2))
	for range *crowdMixes {
		s.endure(r, shuffledKinds(r)[:1+r.IntN(6)])
	}
	s.restart(0, 1, 2)
}

func shuffledKinds(r *rand.Rand) []crowdKind {
	all := slices.Clone(crowdKinds)
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// contained is a store whose replicas have a cgroup each, and no flag for their memory.
type contained struct {
	*processes
	maxCommand int // bytes that the manual allows
}

// startContained returns a store that has three quarters of the data that the manual allows.
func startContained(t *testing.T, memory int) *contained {
	p := &processes{t: t, port: freePorts(t), state: t.TempDir()}
	for i := range p.homes {
		p.homes[i] = newContainer(t, memory)
		p.programs[i] = *crowdProgram
	}
	p.peers = strings.Join([]string{p.address(0), p.address(1), p.address(2)}, ",") // over UDP
	p.flags[0] = []string{"--bootstrap"}
	p.run(0, 1, 2)
	p.flags[0] = nil

	c, left := redistest.Dial(t, p.address(0)), memory/3/4*3
	set := func(key string, size int) {
		await(t, "a write succeeds", func() bool { return c.Do("SET", key, filler(size)) == "OK" })
		left -= size
	}
	for _, size := range crowdValues {
		set(fmt.Sprint(size), size)
	}
	for left > 0 {
		set(fmt.Sprint("data", left), 500_000)
	}
	return &contained{processes: p, maxCommand: memory / 3 >> 20 << 20 / 8}
}

// endure runs some kinds of clients together, beside one small client of each replica.
func (s *contained) endure(r *rand.Rand, kinds []crowdKind) {
	var small []*smallClient
	for i := range s.replicas {
		small = append(small, s.dialSmall(i))
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	for _, kind := range kinds {
		clients := kind.clients/2 + r.IntN(kind.clients/2)
		replicas := 1 + r.IntN(len(s.replicas))
		s.t.Logf("%d clients of %d replicas: %s", clients, replicas, kind.name)
		next := kind.script(r, s.maxCommand)
		for i := range clients {
			running.Go(func() { runCrowdClient(ctx, s.address(i%replicas), next, kind.reads) })
		}
	}
	var slowest time.Duration
	end := time.Now().Add(crowdTime)
	for ; time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		for i, c := range small {
			began := time.Now()
			s.expectService(i, c)
			slowest = max(slowest, time.Since(began))
		}
	}
	cancel()
	running.Wait()
	retries := 0
	for i, c := range small {
		s.expectService(i, c)
		retries += c.retries
	}
	s.t.Logf("small commands took up to %v, %d retries; peaks of resident memory in MiB: %v",
		slowest.Round(time.Millisecond), retries, s.peaks())
}

// smallClient sends small commands. A replica that a busy machine starves loses its quorum, and
// then closes the connections with a write in flight. So it has spare ones from before the crowd.
type smallClient struct {
	conns   []net.Conn
	retries int
}

func (s *contained) dialSmall(i int) *smallClient {
	const conns = 8
	small := new(smallClient)
	await(s.t, "a replica takes clients", func() bool {
		c, err := net.Dial("tcp", s.address(i))
		must(s.t, err)
		s.t.Cleanup(func() { c.Close() })
		if askOn(c, "CLIENT SETNAME small") == "+OK" {
			small.conns = append(small.conns, c)
		}
		return len(small.conns) == conns
	})
	return small
}

// expectService fails unless all replicas run, and one of them answers a read and a write.
func (s *contained) expectService(i int, c *smallClient) {
	s.t.Helper()
	for _, line := range []string{"EXISTS a", "DEL a"} {
		await(s.t, "a small command is served", func() bool {
			reply := askOn(c.conns[0], line)
			s.expectAlive(reply == "")
			switch {
			case reply == ":0":
				return true
			case reply == "" && len(c.conns) > 1:
				c.conns = c.conns[1:]
			case !isRefusal(reply):
				s.t.Fatalf("replica %d answers %s with %q", i+1, line, reply)
			}
			c.retries++
			return false
		})
	}
}

// expectAlive fails if a replica has ended. After a lost connection it looks closer, also for a
// replica that has closed a small client for its memory.
func (s *contained) expectAlive(hasLost bool) {
	for n, r := range s.replicas {
		if r.Ended() || (hasLost && r.EndsWithin(time.Second)) {
			s.t.Fatalf("replica %d has ended: %v", n+1, r.Wait())
		}
		if hasLost && strings.Contains(r.Said(), "name=small") {
			s.t.Fatalf("replica %d has closed a small client", n+1)
		}
	}
}

var peakLine = regexp.MustCompile(`VmHWM:\s*(\d+)`)

// peaks returns the peak of each replica's resident memory since the last call.
func (s *contained) peaks() (all []int) {
	for _, r := range s.replicas {
		dir := fmt.Sprint("/proc/", r.Cmd.Process.Pid)
		status, _ := os.ReadFile(dir + "/status")
		if found := peakLine.FindSubmatch(status); found != nil {
			kB, _ := strconv.Atoi(string(found[1]))
			all = append(all, kB>>10)
		}
		_ = os.WriteFile(dir+"/clear_refs", []byte("5"), 0) // it only concerns the log
	}
	return all
}

// runCrowdClient sends requests until ctx ends, or the replica closes the connection.
func runCrowdClient(ctx context.Context, address string, next func() []byte, reads bool) {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	if !reads {
		_, _ = c.Write(next())
		<-ctx.Done()
		return
	}
	const marker = "end-of-request"
	buffer := make([]byte, 32<<10)
	for {
		request := net.Buffers{next(), []byte("PING " + marker + "\r\n")}
		if _, err := request.WriteTo(c); err != nil {
			return
		}
		for n := 0; !bytes.Contains(buffer[max(n-64, 0):n], []byte(marker)); {
			n, err = c.Read(buffer)
			if err != nil {
				return
			}
		}
	}
}

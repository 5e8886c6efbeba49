package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/internal/releasetest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// services are processes with --http.
type services struct {
	*processes
	http int // port of the first
}

// newCluster makes a cluster that has never run. The last release can read its file.
func newCluster(t *testing.T, leaderTimeout time.Duration) *processes {
	t.Helper()
	p := &processes{t: t, port: freePorts(t), state: t.TempDir()}
	text := fmt.Sprintf("cluster = \"0x%016x\"\ntransport = \"udp\"\nstorage = \"wal\"\n"+
		"window = 4096\n[timing]\nheartbeat = \"30ms\"\nleader_timeout = %q\n", p.port,
		leaderTimeout)
	for i := range p.replicas {
		identity, err := cluster.DrawIdentity(filepath.Join(p.state, fmt.Sprint("replica", i+1)))
		must(t, err)
		text += fmt.Sprintf("[[node]]\nid = %d\nroles = [\"replica\", \"client\"]\n"+
			"ip = \"127.0.0.1\"\nport = %d\nidentity = \"0x%016x\"\n", i+1,
			p.port+i+10000, identity)
	}
	must(t, os.WriteFile(filepath.Join(p.state, "cluster.toml"), []byte(text), 0o600))
	return p
}

func startServices(t *testing.T, leaderTimeout time.Duration) *services {
	t.Helper()
	s := &services{newCluster(t, leaderTimeout), freePorts(t)}
	for i := range s.replicas {
		s.flags[i] = []string{"--http", fmt.Sprint("127.0.0.1:", s.http+i)}
		s.start(i)
	}
	s.awaitReady()
	return s
}

// get returns the status code and body of a replica's page, or "".
func (s *services) get(i int, path string) string {
	reply, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d%s", s.http+i, path))
	if err != nil {
		return ""
	}
	defer reply.Body.Close()
	body, _ := io.ReadAll(reply.Body)
	return fmt.Sprint(reply.StatusCode, " ", string(body))
}

func (s *services) awaitReady() {
	for i := range s.replicas {
		await(s.t, fmt.Sprintf("replica %d is ready", i+1),
			func() bool { return s.get(i, "/readyz") == "200 ok\n" })
	}
}

// primary returns the replica that replica i names as the master, or -1.
func (s *services) primary(i int) int {
	return slices.Index([]string{s.address(0), s.address(1), s.address(2)},
		named(s.t, s.address(i)))
}

func (s *services) leader() (at int) {
	await(s.t, "a replica leads", func() bool {
		at = slices.IndexFunc([]int{0, 1, 2},
			func(i int) bool { return s.status(i).Proposers[0].Leads })
		return at >= 0
	})
	return at
}

// When a replica has ended on SIGTERM, another one leads and is the master already. The leader
// timeout is so long that a busy machine causes no election.
func TestSignalHandsOver(t *testing.T) {
	tier.System(t)
	t.Parallel()
	s := startServices(t, time.Second)
	s.awaitLevel(level)
	restart := func(i int, check func(other int)) {
		s.replicas[i].Signal(syscall.SIGTERM)
		_ = s.replicas[i].Wait()
		for _, other := range []int{(i + 1) % 3, (i + 2) % 3} {
			insist(t, s.address(other), "INCR n") // it has applied what came before
			check(other)
		}
		s.start(i)
		s.awaitReady()
	}
	await(t, "all name one master, and it hears the others", func() bool {
		at := s.primary(0)
		if at < 0 || at != s.primary(1) || at != s.primary(2) {
			return false
		}
		others, _ := s.client(at).do("SENTINEL SENTINELS mymaster")
		return strings.Count(others, "runid") == 2 && !strings.Contains(others, "s_down")
	})
	primary := s.primary(0)
	restart(primary, func(other int) {
		if s.primary(other) == primary {
			t.Errorf("replica %d still names the master that has ended", other+1)
		}
	})
	leader, elections := s.leader(), [3]uint64{}
	for i := range elections {
		elections[i] = s.status(i).Proposers[0].Causes["silence"]
	}
	restart(leader, func(other int) {
		if p := s.status(other).Proposers[0]; p.Causes["silence"] != elections[other] {
			t.Errorf("replica %d has waited for a leader timeout: %+v", other+1, p.Changes)
		}
	})
}

// Each replica in turn loses its disk as soon as all are ready. That would stop the cluster for
// good if one were ready before it is a voter again. Without a quorum none is ready.
func TestReadiness(t *testing.T) {
	tier.System(t)
	t.Parallel()
	s := startServices(t, leaderTimeout)
	for i := range s.replicas {
		insist(t, s.address(i), fmt.Sprintf("SET %d x", i))
		s.stop(i)
		must(t, os.RemoveAll(filepath.Join(s.state, fmt.Sprint("replica", i+1))))
		s.start(i)
		s.awaitReady()
		status := s.status(i)
		a := status.Acceptors[0]
		if !a.Votes || a.Seat <= 1 || a.Low < status.Proposers[0].Members.From {
			t.Fatalf("replica %d is ready, and not readmitted: %+v", i+1, a)
		}
	}
	if keys := insist(t, s.address(0), "EXISTS 0 1 2"); keys != ":3" {
		t.Errorf("of three keys there are %s", keys)
	}
	metrics := s.get(0, "/metrics")
	for _, want := range []string{"wirepaxos_up{", "wirepaxos_application_keys{"} {
		if !strings.Contains(metrics, want) {
			t.Errorf("/metrics has no %s: %.200s", want, metrics)
		}
	}
	s.stop(1, 2)
	await(t, "a replica without a quorum says so", func() bool {
		body := s.get(0, "/readyz")
		return strings.HasPrefix(body, "503 ") && strings.Contains(body, "clients get no answer") &&
			strings.Contains(body, "proposer 1 knows no leader")
	})
	// A restart would not help, and Sentinel clients and `export --stale` begin with PING.
	health, ping := s.get(0, "/healthz"), ask(s.address(0), "PING")
	if health != "200 ok\n" || ping != "+PONG" {
		t.Errorf("without a quorum /healthz says %q, and PING %q", health, ping)
	}
}

// passJob checks that a push at one replica serves a client that waits at another.
func (p *processes) passJob(from, to int) {
	info := p.client(to)
	await(p.t, "a waiting client gets its job", func() bool { // again, if a quorum was lost
		got := make(chan string, 1)
		go func() { got <- ask(p.address(to), "BLPOP jobs 0") }()
		await(p.t, "the client waits", func() bool {
			reply, _ := info.do("INFO clients")
			return len(got) > 0 || strings.Contains(reply, "blocked_clients:1")
		})
		insist(p.t, p.address(from), "RPUSH jobs a")
		return strings.HasPrefix(<-got, "*2 ")
	})
	insist(p.t, p.address(from), "DEL jobs")
}

// With --hold-level all replicas are upgraded, and go back to the last release with their data.
// Without it the level rises, if this version has a higher one.
func TestLongHoldLevel(t *testing.T) {
	tier.Long(t)
	release, p := releasetest.Build(t, "paxoskv"), newCluster(t, leaderTimeout)
	old, writes := paxos.Level{}, 0
	install := func(program string, flags ...string) {
		for i := range p.replicas {
			p.stop(i)
			p.programs[i], p.flags[i] = program, flags
			p.run(i)
			writes++
			insist(t, p.address(i), fmt.Sprintf("SET %d x", writes))
			p.passJob(i, (i+1)%3)
			p.passJob((i+1)%3, i)
		}
	}
	for i := range p.replicas {
		p.programs[i] = release
	}
	p.run(0, 1, 2)
	await(t, "the release raises the level", func() bool {
		old = p.status(0).Learners[0].Level
		return old != paxos.Level{}
	})
	p.awaitLevel(old)
	install("", "--hold-level")
	for i := range p.replicas { // ready replicas have heard heartbeats, with which a level rises
		await(t, "it is ready", func() bool { return len(p.status(i).Unready) == 0 })
		s := p.status(i)
		saysSo := strings.Contains(fmt.Sprint(s.Trouble), "holds the level")
		if s.Learners[0].Level != old || saysSo != (old != level) {
			t.Fatalf("replica %d is at level %v, and says %q", i+1, s.Learners[0].Level, s.Trouble)
		}
	}
	install(release)
	if keys := insist(t, p.address(0), "DBSIZE"); keys != fmt.Sprint(":", writes) {
		t.Errorf("of %d keys the release has %s", writes, keys)
	}
	install("")
	p.awaitLevel(level)
}

// A new cluster begins at level 0, so --hold-level has an effect whatever the last release's level.
func TestHoldLevelOfNewCluster(t *testing.T) {
	tier.System(t)
	socket := filepath.Join(t.TempDir(), "control")
	address, _ := startAlone(t, "--hold-level", "--control", socket)
	insist(t, address, "SET a 1")
	var s control.Status
	must(t, control.Ask(socket, "status", &s))
	at := s.Learners[0].Level
	if at != (paxos.Level{}) || !strings.Contains(fmt.Sprint(s.Trouble), "holds the level") {
		t.Errorf("the replica is at level %v, and says %q", at, s.Trouble)
	}
}

// A replica that waits for a paused write ends by the second signal. It does not wait for long, so
// a busy machine may need another try.
func TestSecondSignal(t *testing.T) {
	tier.System(t)
	for range 10 {
		address, p := startAlone(t)
		insist(t, address, "CLIENT PAUSE 600000 WRITE")
		writer, err := net.Dial("tcp", address)
		must(t, err)
		fmt.Fprint(writer, "SET a 1\r\n")
		insist(t, address, "GET a")
		go func() {
			for p.Cmd.Process.Signal(syscall.SIGTERM) == nil {
				time.Sleep(50 * time.Millisecond)
			}
		}()
		_ = p.Wait()
		writer.Close()
		if p.Cmd.ProcessState.Sys().(syscall.WaitStatus).Signaled() {
			return
		}
	}
	t.Error("further signals are ignored")
}

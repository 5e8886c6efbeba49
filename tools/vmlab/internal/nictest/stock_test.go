//go:build system || long

package nictest

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/internal/redistest"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/vethtest"
)

// stockDisk returns the directory of the guest's disk, or skips the test.
func stockDisk(t *testing.T) string {
	disk := os.Getenv("WIREPAXOS_DISK")
	if disk == "" {
		t.Skip("needs a guest with a stock kernel: `make kernels` boots them")
	}
	return disk
}

func TestStockDoctor(t *testing.T) {
	stockDisk(t)
	said := succeed(t, []string{"core 1 NUMA node"}, "doctor", "--core", "1")
	if !regexp.MustCompile(`AF_XDP port +tried, and it works`).MatchString(said) {
		t.Error("it has not tried a port")
	}
	vethtest.New(t, 1)
	args := []string{"doctor", "-i", vethtest.A, "--peers", vethtest.MACA.String()}
	succeed(t, []string{"0 is free"}, args...)
	replica := systemtest.Start(t, exec.Command("wirepaxos", append([]string{"replica",
		"--bootstrap", "--insecure", "--storage", "memory", "--state-dir", t.TempDir()},
		args[1:]...)...))
	stalltest.Await(t, "the replica's port",
		func() bool { return replica.Ended() || strings.Contains(replica.Said(), "port: afxdp") })
	if strings.Contains(succeed(t, nil, args...), "is free") {
		t.Error("it calls the queue of a replica free")
	}
}

// The README's lines run on the kernel, which polls a veth from 5.11 to 6.12. Debian 12's cannot
// list AF_XDP sockets. The loops take core 1, since the guest may have only two.
func TestStockREADME(t *testing.T) {
	stockDisk(t)
	vethtest.New(t, 1)
	t.Setenv("WIREPAXOS_NICS", vethtest.A+","+vethtest.B)
	hosts := newHosts(t)
	server, client := hosts[0], hosts[1]
	line := func(h *host, command string) string {
		return strings.Replace(h.line(command, server), "--core 2", "--core 1", 1)
	}
	for _, h := range hosts {
		h.env = []string{"WIREPAXOS_IDLE=yield", "WIREPAXOS_STEPS=1"}
		h.tune()
	}
	if server.deferral(0) <= 0 {
		t.Fatal("`nic tune` has deferred nothing: the test proves nothing")
	}
	// start starts a replica, and returns a function that checks and stops it.
	start := func(line string) (end func(polls bool)) {
		replica := server.start(line)
		server.awaitWell()
		return func(polls bool) {
			p, deferral := server.port(), server.deferral(netdev.AnyQueue)
			if (p.BusyPoll == "prefer") != polls || (deferral != 0) != polls {
				t.Errorf("%s: deferred by %v: %+v", line, deferral, p)
			}
			must(t, replica.Process.Signal(syscall.SIGTERM))
			must(t, replica.Wait())
		}
	}
	start(strings.Replace(line(server, "replica"), "--busy-poll prefer", "", 1))(false)
	end := start(line(server, "replica"))
	server.run(line(server, "admin status"))
	client.run(line(client, "client"))
	client.run(line(client, "bench report"))
	end(true)
	for _, h := range hosts {
		h.run("wirepaxos nic restore " + h.nic)
		if deferral := h.deferral(netdev.AnyQueue); deferral != 0 {
			t.Errorf("%s stays deferred by %v", h.nic, deferral)
		}
	}
}

// The demo checks by itself that no value is lost, and that the cluster recovers from each kill.
func TestStockDemo(t *testing.T) {
	stockDisk(t)
	said := ""
	// On a slow machine the load may end before the first kill.
	for d := 15 * time.Second; !strings.Contains(said, "killed with -9") && !t.Failed(); d *= 2 {
		said = succeed(t, []string{"afxdp (copy mode)"}, strings.Fields("demo --transport afxdp "+
			"--layout proposers-apart --proposers 2 --idle block --nice 0 --heartbeat 100ms "+
			"--leader-timeout 700ms --kill-leader-every 6s --rate 20 --warmup 0s --ready 3m "+
			"--verbose --duration "+d.String())...)
	}
	cores, err := dataplane.Cores()
	must(t, err)
	pinned := regexp.MustCompile(`on core (\d+)`).FindAllStringSubmatch(said, -1)
	if len(cores.Isolated) > 0 && len(pinned) == 0 {
		t.Error("no loop is pinned")
	}
	for _, found := range pinned {
		core, _ := strconv.Atoi(found[1])
		if len(cores.Isolated) > 0 && !slices.Contains(cores.Isolated, core) {
			t.Errorf("a loop is on core %d, and %v are isolated", core, cores.Isolated)
		}
	}
}

func TestStockStore(t *testing.T) {
	disk := stockDisk(t)
	succeed(t, nil, "key", "new", disk+"/key")
	const writes = 20
	for start := range 2 {
		var replicas []*systemtest.Process
		for id := 1; id <= 3; id++ {
			line := fmt.Sprintf("serve --peers 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003 "+
				"--id %d --listen 127.0.0.1:600%[1]d --key %s/key --state-dir %[2]s/state%[1]d "+
				"--set heartbeat=500ms --set leader_timeout=5s --bootstrap=%[3]t", id, disk,
				start == 0)
			replicas = append(replicas,
				systemtest.Start(t, exec.Command("paxoskv", strings.Fields(line)...)))
		}
		c := awaitStore(t, fmt.Sprintf("127.0.0.1:600%d", 1+start), replicas[start])
		for i := range writes {
			got, want := fmt.Sprint(c.Must("INCR n")), start*writes+i+1
			if got != fmt.Sprint(want) {
				t.Fatalf("start %d: the counter is %s, want %d", start, got, want)
			}
		}
		for _, r := range replicas {
			r.Kill()
		}
		must(t, os.WriteFile("/proc/sys/vm/drop_caches", []byte("1"), 0))
	}
}

// awaitStore returns a client of a replica that takes writes. Until then it may close connections.
func awaitStore(t *testing.T, address string, replica *systemtest.Process) *redistest.Client {
	stalltest.Poll{Pause: time.Second}.Await(t, "a write", func() bool {
		c, err := net.Dial("tcp", address)
		if err != nil {
			return false
		}
		defer c.Close()
		fmt.Fprint(c, "SET k v\r\n")
		reply, _ := bufio.NewReader(c).ReadString('\n')
		return reply == "+OK\r\n"
	}, replica.Output)
	return redistest.Dial(t, address)
}

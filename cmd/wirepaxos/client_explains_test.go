package main

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// loadedCluster starts three replicas. line returns the arguments of their client 4 or 5.
func loadedCluster(t *testing.T, dir, flags string) (line func(string, ...any) []string) {
	first, err := cluster.FreePorts(5)
	if err != nil {
		t.Fatal(err)
	}
	text := "cluster = \"0x0000000000000007\"\ntransport = \"udp\"\nstorage = \"memory\"\n"
	for i, role := range strings.Fields("replica replica replica client client") {
		text += fmt.Sprintf("[[node]]\nid = %d\nroles = [%q]\nip = \"127.0.0.1\"\nport = %d\n",
			i+1, role, int(first)+i)
	}
	if err := os.WriteFile(dir+"/c.toml", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	line = func(format string, args ...any) []string {
		return strings.Fields(fmt.Sprintf(format, args...) + " --experiment -f " + dir +
			"/c.toml --leader-timeout 500ms " + flags)
	}
	for id := 1; id <= 3; id++ {
		launch(t, line("replica --id %d --control %s/%[1]d", id, dir)...)
	}
	return line
}

// awaitValues waits until the client behind a control socket has had some values delivered.
func awaitValues(t *testing.T, socket string, n uint64) {
	stalltest.Await(t, "values are delivered", func() bool {
		var s control.Status
		return control.Ask(socket, "status", &s) == nil && len(s.Clients) > 0 &&
			s.Clients[0].Counters.Delivered >= n
	})
}

func TestClientNamesAnotherLoad(t *testing.T) {
	tier.System(t)
	t.Parallel()
	dir := shortDir(t)
	line := loadedCluster(t, dir, "")
	measure := line("client --id 4 --rate 200 --values 100 --warmup 100ms --ready 1h")
	const warning = "Another client loaded"
	if _, stdout, _ := runProgram(t, measure...); strings.Contains(stdout, warning) {
		t.Errorf("a client that is alone says:\n%s", stdout)
	}
	launch(t, line("client --id 5 --rate 500 --duration 1h --ready 1h --control %s/5", dir)...)
	awaitValues(t, dir+"/5", 1)
	stalltest.Await(t, "a run names the other load", func() bool { // a survey may time out
		_, stdout, _ := runProgram(t, measure...)
		return strings.Contains(stdout, warning)
	})
}

func TestClientShowsWhereTheTimeWent(t *testing.T) {
	tier.System(t)
	t.Parallel()
	dir := shortDir(t)
	line := loadedCluster(t, dir, "--stages 2")
	stalltest.Await(t, "a run has all stages", func() bool { // a survey may time out
		status, stdout, stderr := runProgram(t, line("client --id 4 --rate 1000 --values 200 "+
			"--warmup 50ms --ready 1h --json %s/r.json --hlog %[1]s/r.hlog", dir)...)
		t.Log(stdout, stderr)
		if status != 0 {
			return false
		}
		b := readReport(t, dir+"/r.json").Breakdown
		if b == nil || !strings.Contains(stdout, "acceptor and disk") {
			t.Fatal("there is no breakdown")
		}
		p := b.Median
		return min(p.LateUs, p.WireUs, p.LeaderUs, p.DiskUs, p.LearnerUs) > 0
	})
	if text, err := os.ReadFile(dir + "/r.hlog"); !strings.Contains(string(text), ",HISTF") {
		t.Errorf("the interval log is %q, %v", text, err)
	}
}

// The client sleeps nearly all the time, so the signal finds it asleep.
func TestClientNamesItsOwnPause(t *testing.T) {
	tier.System(t)
	t.Parallel()
	dir := shortDir(t)
	line := loadedCluster(t, dir, "--idle block")
	client := launch(t, line("client --id 4 --rate 100 --duration 1h --warmup 0s --ready 1h "+
		"--control %s/4", dir)...)
	awaitValues(t, dir+"/4", 1)
	_ = client.Cmd.Process.Signal(syscall.SIGSTOP)
	time.Sleep(time.Second)
	_ = client.Cmd.Process.Signal(syscall.SIGCONT)
	awaitValues(t, dir+"/4", 1)
	var s control.Status
	if err := control.Ask(dir+"/4", "status", &s); err != nil {
		t.Fatal(err)
	}
	awaitValues(t, dir+"/4", s.Clients[0].Counters.Delivered+100)
	if err := control.Ask(dir+"/4", "stop", new(bool)); err != nil {
		t.Fatal(err)
	}
	client.status()
	said := strings.Join(strings.Fields(client.Stdout.String()), " ")
	if !strings.Contains(said, "The client was suspended") {
		t.Errorf("the client says:\n%s", client.Stdout.String())
	}
}

func TestClientSaysThatItMeasuresUDP(t *testing.T) {
	tier.System(t)
	t.Parallel()
	port, err := cluster.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	line := fmt.Sprintf("client --id 1 --experiment --ready 10ms --peers 127.0.0.1:%d ", port)
	for flags, want := range map[string]bool{"-i lo": true, "-i lo --transport udp": false,
		"": false} {
		_, _, stderr := runProgram(t, strings.Fields(line+flags)...)
		if strings.Contains(stderr, "--transport afxdp --link udp4") != want {
			t.Errorf("with %q it says: %s", flags, stderr)
		}
	}
}

package screen

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"wirepaxos/paxos/control"
	"wirepaxos/paxos/statustest"
	"wirepaxos/paxos/statustext"
	"wirepaxos/paxos/watch"
)

// pictures are the answers of a cluster at two times, two seconds apart.
func pictures() (earlier, now []control.ProcessAnswer) {
	first, second := statustest.Sample(1), statustest.Sample(1)
	first.UptimeS, second.UptimeS = 10, 12
	first.Usage.CPUNs, second.Usage.CPUNs = 1e9, 2e9
	first.Loop.Cycles, second.Loop.Cycles, second.Loop.BusyCycles = 100, 200, 25
	second.Learners[0].Counters.Delivered = 500
	second.Learners[0].Watermark, second.Learners[0].High = 70, 90
	second.Proposers[0].Ballot, second.Proposers[0].SinceS = "3.1", 5
	second.Proposers[0].Members.Acceptors[0].Seat = 1
	follower := statustest.Sample(1) // it led before, and has not noticed yet that another one does
	follower.Proposers[0].ID, follower.Proposers[0].SinceS = 2, 60
	return []control.ProcessAnswer{{Socket: "/run/a", Status: first}}, []control.ProcessAnswer{
		{Socket: "/run/b", Status: follower}, {Socket: "/run/a", Status: second},
		{Socket: "/run/c", Error: "is it running?"}}
}

func TestClusters(t *testing.T) {
	all := Clusters(pictures())
	if len(all) != 2 || len(all[0].Trouble) != 1 || all[0].Trouble[0].Text != "is it running?" {
		t.Fatalf("%+v", all)
	}
	c := all[1]
	if c.Leader != 1 || c.Ballot != "3.1" || c.Voting != 1 || c.Members != 1 || c.Values != 250 {
		t.Errorf("%+v", c)
	}
	if len(c.Trouble) != 2 || len(c.Trouble[0].Sources) != 2 {
		t.Errorf("the same trouble of two processes: %+v", c.Trouble)
	}
	for _, n := range c.Nodes {
		if n.Source == "/run/a" && n.Role == "learner" && (n.Behind != 20 || n.Rate != 250 ||
			n.Busy != 0.125 || n.Cores != 0.5) {
			t.Errorf("%+v", n)
		}
	}
}

// Only the commits between the two answers count, and only those of the leader.
func TestCommitLatency(t *testing.T) {
	earlier, now := pictures()
	before, after := &earlier[0].Status.Proposers[0], &now[1].Status.Proposers[0]
	before.Took, before.TookSum = map[uint64]uint64{1 << 30: 50}, 40e9
	after.Took = map[uint64]uint64{1 << 15: 190, 1 << 17: 8, 1 << 20: 2, 1 << 30: 50}
	after.TookSum = 40e9 + 200*30_000
	var screen strings.Builder
	Clusters(earlier, now)[1].text(&screen)
	const want = "commit latency: mean 30µs, 99% below 131µs\n"
	if !strings.Contains(screen.String(), want) {
		t.Errorf("%q is not in:\n%s", want, &screen)
	}
	*before = *after
	if c := Clusters(earlier, now)[1].Commit; c != nil {
		t.Errorf("an idle leader has the latency %+v", c)
	}
}

// A loop on a shared core has work nearly always, although it gets little CPU time.
func TestBusyIsTimeWithWork(t *testing.T) {
	for busyNs, want := range map[int64]string{1.86e9: " 93% ", 0: " 0% "} {
		earlier, now := pictures()
		now[1].Status.Loop.BusyNs = busyNs
		var screen strings.Builder
		c := Clusters(earlier, now[1:2])[0]
		c.text(&screen)
		if !strings.Contains(screen.String(), want) || c.Nodes[0].Busy != 0.125 {
			t.Errorf("want %q, and 0.125 in the JSON, which has %v:\n%s", want, c.Nodes[0].Busy,
				&screen)
		}
	}
}

func TestScreenFits80Columns(t *testing.T) {
	const source = "/tmp/wirepaxos-0/paxoskv-12-abcdef.sock"
	c := Cluster{Cluster: "0x123456789abcdef0", Leader: 63, Ballot: "123456.63", SinceS: 1e7,
		Values: 12e6, Commit: &Commit{MeanS: 0.12345, P99BelowS: 0.26843},
		Nodes: []Node{{ID: 63, Role: "proposer", State: "does not vote", At: 1e9, Behind: 1e9,
			Rate: 12e6, BusyTime: 1, Cores: 1, Drops: 1e6, Source: source}},
		Links: []Link{{source, control.PeerStatus{Node: 63, RTTNs: 123_450_000,
			MinRTTNs: 123_450_000, Window: 1 << 30, InFlight: 1 << 30, Queued: 1 << 30, Loss: 1,
			MTU: 65535}}}}
	var screen strings.Builder
	c.text(&screen)
	for line := range strings.SplitSeq(screen.String(), "\n") {
		if utf8.RuneCountInString(line) > 80 {
			t.Errorf("this line is too long:\n%s", line)
		}
	}
	for n, want := range map[float64]string{99_999: "99999", 1_234_567: "1235k", 12e6: "12M"} {
		if got := brief(n); got != want {
			t.Errorf("%v is written as %s", n, got)
		}
	}
}

// The screen has the verdict of `admin status`, also if a proposer believes that it leads.
func TestScreenHasTheVerdict(t *testing.T) {
	earlier, now := pictures()
	now[0].Status.Health = &control.ClusterHealth{Verdict: control.Degraded, Leader: 1}
	now[1].Status.Health = &control.ClusterHealth{Verdict: control.Down, Voters: 3, Working: 1}
	var status, screen strings.Builder
	statustext.PrintHealth(&status, now[:2])
	c := Clusters(earlier, now)[1]
	c.text(&screen)
	first, _, _ := strings.Cut(status.String(), "\n")
	if c.Verdict != control.Down || !strings.Contains(screen.String(), "\n"+first+"\n") {
		t.Errorf("the verdict is %v, and %q is not in:\n%s", c.Verdict, first, &screen)
	}
}

// The screen begins with what does not work. A process has the name that differs from others.
func TestScreen(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node-1", "control")
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	statustest.Process(t, path, func() (any, error) { return statustest.Sample(1), nil })
	sources, err := watch.NewSources([]string{path, "/none"})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	s := Screen{Sources: sources, Output: &out, Once: true}
	if whole, err := s.Run(t.Context()); whole || err != nil {
		t.Errorf("a process is not there: %v, %v", whole, err)
	}
	last := -1
	for _, text := range []string{"! none: ",
		"cluster 0x7, group 1\n! nodes 1, 5: a\n! nodes 1, 5: b\n",
		"node 1 leads by ballot", "acceptor  votes",
		"2 narrow 30ms 29ms 9000 800 0 4.0% 1252 node-1", "3 never heard"} {
		at := strings.Index(strings.Join(strings.Fields(out.String()), " "),
			strings.Join(strings.Fields(text), " "))
		if at <= last {
			t.Errorf("%q is missing or not in its place:\n%s", text, out.String())
		}
		last = at
	}
	out.Reset()
	s.JSON = true
	var all []Cluster
	_, err = s.Run(t.Context())
	if json.Unmarshal([]byte(out.String()), &all) != nil || err != nil || len(all) != 2 {
		t.Errorf("%v: %s", err, out.String())
	}
}

// A pattern that no socket has is told, and not taken for a cluster in which all is well.
func TestScreenOfNothing(t *testing.T) {
	pattern := filepath.Join(t.TempDir(), "*")
	sources, err := watch.NewSources([]string{pattern})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	s := Screen{Sources: sources, Output: &out, Once: true}
	if whole, err := s.Run(t.Context()); whole || err != nil ||
		!strings.Contains(out.String(), pattern+": no socket there") {
		t.Errorf("%v, %v: %s", whole, err, out.String())
	}
}

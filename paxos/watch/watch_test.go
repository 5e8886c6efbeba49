package watch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/wal"
)

// sample is the status of a process with each role.
func sample(group uint16) *control.Status {
	s := &control.Status{Cluster: "0x7", Group: group, PID: 9,
		Ports:   []control.PortStatus{{Info: dataplane.Info{Interface: "eth1", Queue: 3}}},
		Dropped: map[string]uint64{"check": 4, "of-tomorrow": 5},
		Senders: []control.SenderStatus{{Node: 2, Lost: 6}},
		Peers: []control.PeerStatus{{Node: 2, Acks: true, RTTNs: 30e6, MinRTTNs: 29e6, Window: 9000,
			InFlight: 800, Sent: 70, Lost: 3, Loss: 0.04, MTU: 1252, Narrow: true},
			{Node: 3, Sent: 5, Silent: true}},
		Acceptors: []control.AcceptorStatus{{ID: 1, Votes: true,
			Log: &control.LogStatus{Stats: wal.Stats{P99Ns: 2e6, Full: "no space"}}}},
		Proposers: []control.ProposerStatus{{ID: 1, Leads: true,
			Took: map[uint64]uint64{512: 1, 1 << 12: 2, 1 << 40: 3}, TookSum: 5e9,
			Members: &control.MembersStatus{
				Acceptors: []control.MemberStatus{{ID: 2, Votes: true}},
			},
		}},
		Learners: []control.LearnerStatus{{ID: 1}}, Clients: []control.ClientStatus{{ID: 5}},
		Trouble: []string{"a", "b"},
	}
	s.Ports[0].RxDropped = 7
	s.Acceptors[0].Counters.BelowLow = 8
	s.Loop.Away.Others[3] = 9
	s.Loop.LongestGapNs = 1.5e9
	return s
}

// process answers on a control socket until it is closed.
func process(t *testing.T, path string, status func() (any, error)) *control.Control {
	t.Helper()
	c, err := control.Listen(path, map[string]control.Answer{"status": control.NoWords(status)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// exporter is a running exporter and the lines that it wrote.
type exporter struct {
	t       *testing.T
	address string
	mu      sync.Mutex
	warned  []string
}

func serve(t *testing.T, names ...string) *exporter {
	t.Helper()
	s, err := NewSources(names)
	if err != nil {
		t.Fatal(err)
	}
	e := &exporter{t: t}
	ctx, end := context.WithCancel(t.Context())
	ended, ready := make(chan error), make(chan net.Addr, 1)
	go func() {
		ended <- NewExporter(s, func(format string, args ...any) {
			e.mu.Lock()
			defer e.mu.Unlock()
			e.warned = append(e.warned, fmt.Sprintf(format, args...))
		}).Serve(ctx, "127.0.0.1:0", func(a net.Addr) { ready <- a })
	}()
	select {
	case a := <-ready:
		e.address = "http://" + a.String()
	case err := <-ended:
		t.Fatal(err)
	}
	t.Cleanup(func() {
		end()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return e
}

func (e *exporter) get(path string) string {
	e.t.Helper()
	reply, err := http.Get(e.address + path)
	if err != nil {
		e.t.Fatal(err)
	}
	defer reply.Body.Close()
	text, err := io.ReadAll(reply.Body)
	if err != nil || reply.StatusCode != http.StatusOK {
		e.t.Fatalf("%s: %s, %v\n%s", path, reply.Status, err, text)
	}
	return string(text)
}

// expect checks that the page of metrics has these lines.
func (e *exporter) expect(lines ...string) {
	e.t.Helper()
	page := e.get(MetricsPath)
	for _, line := range lines {
		if !strings.Contains(page, "\n"+line+"\n") {
			e.t.Errorf("missing: %s", line)
		}
	}
	if e.t.Failed() {
		e.t.Log(page)
	}
}

// The metrics have the numbers of a status under names that follow from it, also of a reason that
// this version does not know, and those that are 0.
func TestMetrics(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	process(t, path, func() (any, error) { return []*control.Status{sample(1), sample(2)}, nil })
	l := `{cluster="0x7",group="2",`
	socket := `socket="` + path + `"}`
	serve(t, path).expect(
		`wirepaxos_up`+l+socket+` 1`,
		`wirepaxos_dropped_total`+l+`reason="check",`+socket+` 4`,
		`wirepaxos_dropped_total`+l+`reason="of-tomorrow",`+socket+` 5`,
		`wirepaxos_dropped_total`+l+`reason="source",`+socket+` 0`,
		`wirepaxos_sender_lost_total`+l+`peer="2",`+socket+` 6`,
		`wirepaxos_peer_rtt_seconds`+l+`peer="2",`+socket+` 0.03`,
		`wirepaxos_peer_window_bytes`+l+`peer="2",`+socket+` 9000`,
		`wirepaxos_peer_lost_total`+l+`peer="2",`+socket+` 3`,
		`wirepaxos_peer_mtu`+l+`peer="2",`+socket+` 1252`,
		`wirepaxos_peer_silent`+l+`peer="3",`+socket+` 1`,
		`wirepaxos_port_rx_dropped_total`+l+`interface="eth1",port="0",queue="3",`+socket+` 7`,
		`wirepaxos_acceptor_below_low_total`+l+`node="1",`+socket+` 8`,
		`wirepaxos_acceptor_votes`+l+`node="1",`+socket+` 1`,
		`wirepaxos_acceptor_log_p99_seconds`+l+`node="1",`+socket+` 0.002`,
		`wirepaxos_acceptor_log_full`+l+`node="1",`+socket+` 1`,
		`wirepaxos_acceptor_log_failed`+l+`node="1",`+socket+` 0`,
		`wirepaxos_proposer_members_acceptor_votes{acceptor="2",`+l[1:]+`node="1",`+socket+` 1`,
		`wirepaxos_proposer_leadership_changes_total{cause="silence",`+l[1:]+`node="1",`+socket+` 0`,
		`wirepaxos_loop_away_others_total{at_least="100ms",`+l[1:]+socket+` 9`,
		`wirepaxos_loop_longest_gap_seconds`+l+socket+` 1.5`,
		`wirepaxos_trouble`+l+socket+` 2`,
		`wirepaxos_proposer_choice_seconds_bucket`+l+`node="1",`+socket[:len(socket)-1]+
			`,le="1.024e-06"} 1`,
		`wirepaxos_proposer_choice_seconds_bucket`+l+`node="1",`+socket[:len(socket)-1]+
			`,le="17.179869184"} 3`,
		`wirepaxos_proposer_choice_seconds_count`+l+`node="1",`+socket+` 6`,
		`wirepaxos_proposer_choice_seconds_sum`+l+`node="1",`+socket+` 5`,
	)
}

// A process that is gone, or whose loop does not answer, is down. The exporter tells it once, and
// goes on with the others.
func TestProcessDown(t *testing.T) {
	dir := t.TempDir()
	first, second := filepath.Join(dir, "1.sock"), filepath.Join(dir, "2.sock")
	c := process(t, first, func() (any, error) { return sample(1), nil })
	e := serve(t, filepath.Join(dir, "*.sock"))
	up := func(path string, value int) string {
		return fmt.Sprintf(`wirepaxos_up{cluster="0x7",group="1",socket="%s"} %d`, path, value)
	}
	e.expect(up(first, 1))
	broken := errors.New("the loop hangs")
	process(t, second, func() (any, error) { return nil, broken })
	c.Close()
	for range 2 {
		e.expect(up(first, 0), `wirepaxos_up{cluster="",group="",socket="`+second+`"} 0`)
	}
	if len(e.warned) != 2 || !strings.Contains(e.warned[0], "is the process running?") ||
		!strings.Contains(e.warned[1], broken.Error()) {
		t.Errorf("%q", e.warned)
	}
	process(t, first, func() (any, error) { return sample(1), nil })
	e.expect(up(first, 1))
}

// A process that hangs has one question at a time, and an answer that came too late is not taken
// for a new one.
func TestOneQuestionAtATime(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	asked, hangs := make(chan int, 9), make(chan bool)
	process(t, path, func() (any, error) {
		asked <- 0
		<-hangs
		return sample(1), nil
	})
	s, err := NewSources([]string{path})
	if err != nil {
		t.Fatal(err)
	}
	s.timeout = 10 * time.Millisecond
	for range 3 {
		if a := s.Ask(t.Context()); len(a) != 1 || !strings.Contains(a[0].Error, "no answer") {
			t.Fatalf("%+v", a)
		}
	}
	if <-asked; len(asked) != 0 {
		t.Fatalf("it was asked %d times more", len(asked))
	}
	close(hangs)
	s.timeout = time.Minute
	<-s.found[path].answered
	if a := s.Ask(t.Context()); len(a) != 1 || a[0].Status == nil || len(asked) != 1 {
		t.Errorf("%+v, asked %d times more", a, len(asked))
	}
}

// A process that hangs makes no other one silent, neither for who asked first nor for who asks
// meanwhile.
func TestOneHangs(t *testing.T) {
	dir, hangs := t.TempDir(), make(chan bool)
	first, second := filepath.Join(dir, "1"), filepath.Join(dir, "2")
	process(t, first, func() (any, error) { <-hangs; return sample(1), nil })
	process(t, second, func() (any, error) { return sample(1), nil })
	s, err := NewSources([]string{first, second})
	if err != nil {
		t.Fatal(err)
	}
	s.timeout = time.Minute
	waits := make(chan []control.ProcessAnswer)
	go func() { waits <- s.Ask(t.Context()) }()
	last := func() *query {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.found[second]
	}
	waitWhile := func(q *query) {
		for last() == q {
			time.Sleep(time.Millisecond)
		}
	}
	waitWhile(nil)
	for range 20 {
		old := last()
		<-old.answered
		ctx, end := context.WithCancel(t.Context())
		go func() {
			waitWhile(old)
			<-last().answered
			end()
		}()
		a := s.Ask(ctx)
		if len(a) != 2 || a[0].Status != nil || a[1].Status == nil {
			t.Fatalf("%+v", a)
		}
	}
	close(hangs)
	if a := <-waits; len(a) != 2 || a[0].Status == nil || a[1].Status == nil {
		t.Errorf("%+v", a)
	}
}

// An exporter is a source too: it passes on what its processes answer.
func TestExporterAsSource(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	process(t, path, func() (any, error) { return sample(1), nil })
	e := serve(t, path)
	s, err := NewSources([]string{e.address, "http://127.0.0.1:1"})
	if err != nil {
		t.Fatal(err)
	}
	all := s.Ask(t.Context())
	if len(all) != 2 || !strings.Contains(all[0].Error, "run there?") ||
		all[1].Socket != e.address+" "+path || all[1].Status.Acceptors[0].Counters.BelowLow != 8 {
		text, _ := json.Marshal(all)
		t.Errorf("%s", text)
	}
}

// No text of an answer can forge a line, whether it comes from a socket or over HTTP.
func TestAnswersStayText(t *testing.T) {
	const forged = "x\nFORGED \x1b[2J"
	status := sample(1)
	status.Cluster = forged
	path := filepath.Join(t.TempDir(), "s")
	process(t, path, func() (any, error) { return status, nil })
	exporter := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode([]control.ProcessAnswer{{Status: status}})
	}))
	defer exporter.Close()
	for _, name := range []string{path, exporter.URL} {
		if a := askSource(name)[0]; a.Status == nil || a.Status.Cluster != `x\nFORGED \x1b[2J` {
			t.Errorf("%s: %+v", name, a)
		}
	}
}

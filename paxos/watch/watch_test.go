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

	"wirepaxos/paxos/control"
	"wirepaxos/paxos/statustest"
)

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
	statustest.Process(t, path, func() (any, error) {
		return []*control.Status{statustest.Sample(1), statustest.Sample(2)}, nil
	})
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
	c := statustest.Process(t, first, func() (any, error) { return statustest.Sample(1), nil })
	e := serve(t, filepath.Join(dir, "*.sock"))
	up := func(path string, value int) string {
		return fmt.Sprintf(`wirepaxos_up{cluster="0x7",group="1",socket="%s"} %d`, path, value)
	}
	e.expect(up(first, 1))
	broken := errors.New("the loop hangs")
	statustest.Process(t, second, func() (any, error) { return nil, broken })
	c.Close()
	for range 2 {
		e.expect(up(first, 0), `wirepaxos_up{cluster="",group="",socket="`+second+`"} 0`)
	}
	if len(e.warned) != 2 || !strings.Contains(e.warned[0], "is the process running?") ||
		!strings.Contains(e.warned[1], broken.Error()) {
		t.Errorf("%q", e.warned)
	}
	statustest.Process(t, first, func() (any, error) { return statustest.Sample(1), nil })
	e.expect(up(first, 1))
}

// A process that hangs has one question at a time, and an answer that came too late is not taken
// for a new one.
func TestOneQuestionAtATime(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	asked, hangs := make(chan int, 9), make(chan bool)
	statustest.Process(t, path, func() (any, error) {
		asked <- 0
		<-hangs
		return statustest.Sample(1), nil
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
	statustest.Process(t, first, func() (any, error) { <-hangs; return statustest.Sample(1), nil })
	statustest.Process(t, second, func() (any, error) { return statustest.Sample(1), nil })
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
	statustest.Process(t, path, func() (any, error) { return statustest.Sample(1), nil })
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
	status := statustest.Sample(1)
	status.Cluster = forged
	path := filepath.Join(t.TempDir(), "s")
	statustest.Process(t, path, func() (any, error) { return status, nil })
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

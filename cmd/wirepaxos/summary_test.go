package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// maxSummaryLines is the height of a summary on a quiet machine.
const maxSummaryLines = 22

var summaryShape = regexp.MustCompile(`(?s)\nrate .*\nlatency +p50 .*#.*\ncheck `)

// stallRows matches the rows that a summary gains if its processes stall. The machine decides how
// many there are, and a summary may omit none of them. All other warnings count toward its height.
var stallRows = regexp.MustCompile(`(?m)^(pauses    |warning   (` + strings.Join([]string{
	"The client was suspended",
	"The leader changed",
	"[Tt]he hypervisor took",
	"Other threads took",
	"A signal, page faults",
	"A long pause stopped",
	"Messages had to be sent again",
	`\d+ due values were never sent`,
}, "|") + `)).*\n( {10}\S.*\n)*`)

// wantSummary checks that a run has printed its summary, and neither progress nor the full report.
func wantSummary(t *testing.T, out string) {
	t.Helper()
	if !summaryShape.MatchString(out) {
		t.Errorf("want a rate, percentiles, a histogram and a verdict:\n%s", out)
	}
	for _, text := range []string{"retries", "(s)"} {
		if strings.Contains(out, text) {
			t.Errorf("want no %q in a summary:\n%s", text, out)
		}
	}
	quiet := stallRows.ReplaceAllString(out, "")
	if n := strings.Count(quiet, "\n"); n > maxSummaryLines {
		t.Errorf("%d lines besides those of stalls, want at most %d:\n%s", n, maxSummaryLines, out)
	}
}

// loneClient returns the command of a client that has its only replica in its own process.
func loneClient(t *testing.T, dir string) string {
	t.Helper()
	identity, err := cluster.DrawIdentity(dir)
	if err != nil {
		t.Fatal(err)
	}
	n := cluster.NewNode(1, cluster.Replica|cluster.Client)
	n.Identity = identity
	f := cluster.New()
	f.Transport = cluster.TransportMem
	f.Nodes = []cluster.Node{n}
	file := filepath.Join(dir, "c.toml")
	if err := os.WriteFile(file, f.Encode(), 0o644); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("client --id 1 --rate 1000 --config %s --state-dir %s", file, dir)
}

func TestLongTerminalGetsASummary(t *testing.T) {
	tier.Long(t)
	notShort(t)
	t.Parallel()
	for _, command := range []string{"demo", loneClient(t, shortDir(t))} {
		args := strings.Fields(command + " --warmup 100ms --duration 1200ms")
		wantSummary(t, atTerminal(t, args...))
	}
	out := atTerminal(t, "demo", "--verbose", "--warmup", "100ms", "--duration", "100ms")
	if !strings.Contains(out, "coordinated omission") {
		t.Errorf("--verbose has no full report:\n%s", out)
	}
}

// Stalls add their own rows to a summary, and take neither its figures nor its histogram.
func TestLongSummaryOfAStalledRun(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir := shortDir(t)
	socket := filepath.Join(dir, "1")
	flags := " --warmup 0s --duration 1h --progress=false --control " + socket
	client := launch(t, strings.Fields(loneClient(t, dir)+flags)...)
	awaitValues(t, socket, 1)
	for range 3 {
		client.Pause()
		time.Sleep(time.Second)
		client.Resume()
		var s control.Status
		eventually(t, "the client answers", func() bool {
			return control.Ask(socket, "status", &s) == nil
		})
		awaitValues(t, socket, s.Clients[0].Counters.Delivered+100)
	}
	if err := control.Ask(socket, "stop", new(bool)); err != nil {
		t.Fatal(err)
	}
	client.status()
	out := client.Stdout.String()
	wantSummary(t, out)
	for _, row := range []string{"\npauses    ", "\nwarning   The client was suspended"} {
		if !strings.Contains(out, row) {
			t.Errorf("%q is missing in:\n%s", row, out)
		}
	}
}

package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/bench/rig"
	"wirepaxos/internal/debian"
	"wirepaxos/internal/ports"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

// listening waits for the address that a program tells, behind some words.
func (p *program) listening(words string) string {
	p.t.Helper()
	pattern, address := regexp.MustCompile(regexp.QuoteMeta(words)+`(\S+)`), ""
	eventually(p.t, "the program listens", func() bool {
		if found := pattern.FindStringSubmatch(p.Stderr.String()); found != nil {
			address = found[1]
		}
		return address != ""
	}, p.Stderr.String)
	return address
}

// fetch returns a page, or "" as long as nobody answers.
func fetch(t *testing.T, address string) string {
	t.Helper()
	reply, err := http.Get(address)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return ""
	} else if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	page, err := io.ReadAll(reply.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// startPrometheus runs Prometheus with our alerts over an exporter. query asks its API.
func startPrometheus(t *testing.T, tree *debian.Tree, exporter string) (query func(string) string) {
	t.Helper()
	rules, err := filepath.Abs("../../tools/monitoring/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	port, release, err := ports.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	dir, server := t.TempDir(), fmt.Sprintf("127.0.0.1:%d", port)
	file := filepath.Join(dir, "prometheus.yml")
	if err := os.WriteFile(file, fmt.Appendf(nil, `
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [%q]
scrape_configs: [{job_name: wirepaxos, static_configs: [{targets: [%q]}]}]
`, rules, exporter), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := tree.Command(t.Context(), "prometheus", "--config.file", file,
		"--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", server)
	systemtest.Start(t, cmd)
	return func(path string) string { return fetch(t, "http://"+server+"/api/v1/"+path) }
}

// Prometheus takes the page of a running cluster as it is. When a quorum of acceptors has ended, it
// raises the alert that nobody leads.
func TestLongMetricsOfACluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	tree, err := debian.Program(t.Context(), "prometheus", t.Logf)
	if errors.Is(err, debian.ErrMissing) {
		t.Skip("needs prometheus: ", err)
	} else if err != nil {
		t.Fatal(err)
	}
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP})
	b.startAll()
	b.goesOn("the start")
	exporter := begin(t, "metrics", "--listen", "127.0.0.1:0", filepath.Join(b.Dir, "*.sock"))
	host := strings.TrimSuffix(exporter.listening("listening on http://"), "/metrics")
	page := func() string { return fetch(t, "http://"+host+"/metrics") }
	check := tree.Command(t.Context(), "promtool", "check", "metrics")
	check.Stdin = strings.NewReader(page())
	if output, err := check.CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s\n%s", err, output, page())
	}
	query := startPrometheus(t, tree, host)
	noLeader := func() bool { return strings.Contains(query("alerts"), `"WirepaxosNoLeader"`) }
	eventually(t, "Prometheus knows the leader", func() bool {
		return strings.Contains(query("query?query=wirepaxos_proposer_leads==1"), `"node":"4"`) &&
			!noLeader()
	}, page)
	b.stop(1)
	b.stop(2)
	eventually(t, "nobody leads, and Prometheus says so", noLeader, page)
	exporter.signal(syscall.SIGTERM)
	if status := exporter.status(); status != 0 {
		t.Errorf("status %d: %s", status, exporter.Stderr.String())
	}
}

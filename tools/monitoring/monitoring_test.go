//go:build system || long

// Package monitoring holds Prometheus alerts and a Grafana dashboard for `wirepaxos metrics`.
package monitoring

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"wirepaxos/internal/debian"
	"wirepaxos/internal/pagetest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/watch"
)

// fill gives each list of a status an element and each pointer a target, so that it has all
// numbers.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i))
		}
	}
}

// exported returns the names of all metrics, and their rows in the reference by heading.
func exported(t *testing.T) (names map[string]bool, rows map[string][][]string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "s")
	c, err := control.Listen(path, map[string]control.Answer{
		"status": control.NoWords(func() (any, error) {
			s := &control.Status{}
			fill(reflect.ValueOf(s).Elem())
			return s, nil
		})})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s, err := watch.NewSources([]string{path})
	if err != nil {
		t.Fatal(err)
	}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(watch.NewExporter(s, t.Errorf))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	names, rows = map[string]bool{}, map[string][][]string{}
	rowOf := map[string][]string{}
	for _, f := range families {
		var labels []string
		for _, l := range f.GetMetric()[0].GetLabel() {
			labels = append(labels, l.GetName())
		}
		s := sections[strings.Split(f.GetName(), "_")[1]]
		cell := s.cell(t, f.GetName(), strings.ToLower(f.GetType().String()), labels)
		heading, key := cmp.Or(s.heading, "Process"), cell
		if part := ofSeveralRoles.FindString(f.GetName()); part != "" && s.labels == "node" {
			heading, key = "Logs and fragments of several roles", part
		}
		if row := rowOf[key]; row != nil {
			row[0] += ", " + cell
		} else {
			rowOf[key] = []string{cell}
			rows[heading] = append(rows[heading], rowOf[key])
		}
		names[f.GetName()] = true
		if f.GetType().String() == "HISTOGRAM" {
			names[f.GetName()+"_bucket"] = true
		}
	}
	return names, rows
}

// section is a table of the reference, with the labels that the page promises for all its metrics.
type section struct{ heading, labels string }

// sections are keyed by the second word of a metric's name.
var sections = map[string]section{"acceptor": {"Acceptor", "node"}, "client": {"Client", "node"},
	"proposer": {"Proposer", "node"}, "learner": {"Learner", "node"}, "disk": {"Scrubbing", "node"},
	"peer": {"Links", "peer"}, "sender": {"Links", "peer"}, "loop": {"Poll loop", ""},
	"port": {"Ports", "interface port queue"}}

// ofSeveralRoles matches the common ending of metrics that share a row.
var ofSeveralRoles = regexp.MustCompile(`_(log|fragments)_.*`)

// cell returns a metric's name, with the labels and the type that the page's rules do not imply.
func (s section) cell(t *testing.T, name, kind string, labels []string) string {
	for _, promised := range strings.Fields("cluster group socket " + s.labels) {
		if !slices.Contains(labels, promised) {
			t.Errorf("%s lacks the label %s", name, promised)
		}
		labels = slices.DeleteFunc(labels, func(l string) bool { return l == promised })
	}
	implied := "gauge"
	if strings.HasSuffix(name, "_total") {
		implied = "counter"
	}
	if len(labels) > 0 {
		name += "{" + strings.Join(labels, ",") + "}"
	}
	if kind != implied {
		return "`" + name + "` (" + kind + ")"
	}
	return "`" + name + "`"
}

// Metrics are named after the fields of control.Status. The reference pins their names, types and
// labels, so that renaming a field cannot rename a metric unnoticed.
func TestReference(t *testing.T) {
	_, rows := exported(t)
	for _, s := range sections {
		if rows[s.heading] == nil {
			t.Errorf("no metric is left below %q", s.heading)
		}
	}
	for heading, rows := range rows {
		pagetest.Table(t, "./tools/monitoring", "../../docs/metrics.md", heading, rows)
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

var (
	metric = regexp.MustCompile(`\bwirepaxos_[a-z0-9_]+`)
	alert  = regexp.MustCompile(`- alert: (\w+)`)
)

// application is the prefix of application metrics. TestReference of paxoskv/server covers the
// store's.
const application = "wirepaxos_application_"

// Alerts, dashboard and the list of metrics to watch name nothing that is not exported.
func TestNames(t *testing.T) {
	names, _ := exported(t)
	for _, file := range []string{"alerts.yml", "alerts_test.yml", "dashboard.json",
		"../../docs/metrics.md"} {
		found := metric.FindAllString(read(t, file), -1)
		if len(found) < 10 {
			t.Errorf("%s names only %q", file, found)
		}
		for _, name := range found {
			if !names[name] && !strings.HasPrefix(name, application) {
				t.Errorf("%s: nothing exports %s", file, name)
			}
		}
	}
}

// Each alert has its heading in the runbook, and names it.
func TestRunbook(t *testing.T) {
	rules := read(t, "alerts.yml")
	alerts := alert.FindAllStringSubmatch(rules, -1)
	for _, a := range alerts {
		if !strings.Contains(rules, "runbook: RUNBOOK.md#"+strings.ToLower(a[1])+"\n") {
			t.Errorf("%s does not name its entry in the runbook", a[1])
		}
	}
	runbook := read(t, "../../docs/RUNBOOK.md")
	for _, a := range alerts {
		if !regexp.MustCompile(`(?m)^#+ ` + a[1] + `$`).MatchString(runbook) {
			t.Errorf("the runbook has no heading %s", a[1])
		}
	}
}

// The alerts fire when they should, and not before. Prometheus understands all of the dashboard.
func TestLongAlerts(t *testing.T) {
	tier.Long(t)
	tree, err := debian.Program(t.Context(), "prometheus", t.Logf)
	if errors.Is(err, debian.ErrMissing) {
		t.Skip("needs promtool: ", err)
	} else if err != nil {
		t.Fatal(err)
	}
	promtool := func(args ...string) {
		t.Helper()
		cmd := tree.Command(t.Context(), "promtool", args...)
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", args, err, output)
		}
	}
	promtool("test", "rules", "alerts_test.yml", "absent_test.yml")
	var d struct {
		Panels []struct {
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(read(t, "dashboard.json")), &d); err != nil {
		t.Fatal(err)
	}
	rules := "groups: [{name: dashboard, rules: [\n"
	for i, p := range d.Panels {
		for k, q := range p.Targets {
			expr := strings.ReplaceAll(q.Expr, "$__rate_interval", "1m")
			rules += fmt.Sprintf("{record: 'panel_%d_%d', expr: %q},\n", i, k, expr)
		}
	}
	file := filepath.Join(t.TempDir(), "dashboard.yml")
	if err := os.WriteFile(file, []byte(rules+"]}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	promtool("check", "rules", "--lint=none", file)
}

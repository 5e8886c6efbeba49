package main

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"wirepaxos/internal/debian"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/seal"
)

// These tests need no Kubernetes. `make kube` covers the hooks, and the lookup of the Secret.

const (
	monitored = " --set serviceMonitor.enabled=true,alerts.enabled=true"
	pod       = "StatefulSet kv-paxoskv spec template spec "
	peerList  = "ConfigMap kv-paxoskv-peers data peers"
)

func helm(t *testing.T, line string) (string, error) {
	t.Helper()
	_, err := exec.LookPath("helm")
	if err != nil {
		t.Skip("needs helm, such as conda-forge's kubernetes-helm")
	}
	var complaint strings.Builder
	cmd := exec.Command("helm", strings.Fields(line+" --kube-version 1.30.0")...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "KUBECONFIG="+os.DevNull), &complaint
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("helm %s: %w\n%s%s", line, err, out, &complaint)
	}
	return string(out), err
}

// render returns the objects of a release by kind and name.
func render(t *testing.T, flags string) map[string]any {
	t.Helper()
	out, err := helm(t, "template kv chart --namespace shop "+flags)
	must(t, err)
	kinds := map[string]any{}
	for document := range strings.SplitSeq(out, "\n---\n") {
		var object any
		must(t, yaml.Unmarshal([]byte(document), &object))
		kind := fmt.Sprint(field(object, "kind"))
		if kinds[kind] == nil {
			kinds[kind] = map[string]any{}
		}
		name := fmt.Sprint(field(object, "metadata name"))
		if field(kinds[kind], name) != nil && strings.Contains(flags, "existingSecret") {
			t.Errorf("%s %s is rendered twice", kind, name)
		}
		kinds[kind].(map[string]any)[name] = object
	}
	return kinds
}

// field follows keys and indexes. It returns nil for a key that is missing.
func field(v any, path string) any {
	for _, key := range strings.Fields(path) {
		switch parent := v.(type) {
		case map[string]any:
			v = parent[key]
		case []any:
			i, _ := strconv.Atoi(key)
			v = parent[i]
		}
	}
	return v
}

func serveFlag(release any, name string) string {
	for _, arg := range field(release, pod+"containers 0 args").([]any) {
		value, found := strings.CutPrefix(arg.(string), name+"=")
		if found {
			return value
		}
	}
	return ""
}

func same(t *testing.T, what string, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestChartLint(t *testing.T) {
	for _, flags := range []string{"", "-f chart/values-afxdp.yaml" + monitored} {
		_, err := helm(t, "lint --strict chart "+flags)
		must(t, err)
	}
}

func TestChartDefaults(t *testing.T) {
	release := render(t, "")
	f, err := cluster.FromPeers(field(release, peerList).(string))
	must(t, err)
	same(t, "node 3", f.Nodes[2].Address, "kv-paxoskv-2.kv-paxoskv-peers")
	labels := field(release, "StatefulSet kv-paxoskv spec template metadata labels")
	for path, want := range map[string]any{
		"Service kv-paxoskv spec selector":                         labels,
		"Service kv-paxoskv-peers spec selector":                   labels,
		"Service kv-paxoskv-peers spec publishNotReadyAddresses":   true,
		"PodDisruptionBudget kv-paxoskv spec selector matchLabels": labels,
		pod + "containers 0 lifecycle preStop sleep seconds":       30,
		pod + "terminationGracePeriodSeconds":                      60,
		pod + "topologySpreadConstraints 0 whenUnsatisfiable":      "DoNotSchedule",
		pod + "hostNetwork":                                        nil,
		"ServiceMonitor":                                           nil,
		"PrometheusRule":                                           nil,
	} {
		same(t, path, field(release, path), want)
	}
}

// The replica count changes the list of peers, and restarts no pod. The value peers has no effect.
func TestChartGrowth(t *testing.T) {
	const template = "StatefulSet kv-paxoskv spec template"
	three := render(t, "--set existingSecret=mine")
	five := render(t, "--set existingSecret=mine,replicas=5")
	same(t, "pods", field(five, template), field(three, template))
	same(t, "peers", strings.Count(field(five, peerList).(string), ","), 4)
	same(t, "with peers", render(t, "--set existingSecret=mine,peers=5"), three)
	same(t, "as an upgrade", render(t, "--set existingSecret=mine,replicas=5 --is-upgrade"), five)
}

// A pod may bootstrap only while the hook of the installation has run, and no later one.
func TestChartBootstrapsOnce(t *testing.T) {
	permits := func(release map[string]any, absent string) bool {
		value := serveFlag(release, "--bootstrap")
		for _, source := range field(release, pod+"containers 0 envFrom").([]any) {
			name := field(source, "configMapRef name").(string)
			set, ok := field(release, "ConfigMap "+name+" data PAXOSKV_BOOTSTRAP").(string)
			if ok && name != absent {
				value = set
			}
		}
		return value == "true"
	}
	release := render(t, "--set existingSecret=mine")
	same(t, "during the installation", permits(release, "kv-paxoskv-founded"), true)
	same(t, "afterwards", permits(release, ""), false)
	same(t, "without hooks", permits(render(t, "--set existingSecret=mine --no-hooks"), ""), false)
	same(t, "its hook",
		field(release, "ConfigMap kv-paxoskv-bootstrap metadata annotations helm.sh/hook"),
		"pre-install")
}

// Only the generated Secret may depend on what Kubernetes has: `helm template` looks up nothing.
func TestChartLookups(t *testing.T) {
	paths, err := filepath.Glob("chart/templates/*")
	if len(paths) == 0 {
		t.Fatalf("no templates: %v", err)
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		must(t, err)
		same(t, path, strings.Contains(string(text), "lookup "),
			filepath.Base(path) == "secret.yaml")
	}
}

// A pod has a /tmp although its root is read-only. The user's own takes its place.
func TestChartTmp(t *testing.T) {
	for _, flags := range []string{"", "--set extraVolumeMounts[0].mountPath=/tmp"} {
		mounts := fmt.Sprint(field(render(t, flags), pod+"containers 0 volumeMounts"))
		same(t, mounts, strings.Count(mounts, "mountPath:/tmp"), 1)
	}
}

func TestChartSecret(t *testing.T) {
	const data = "Secret kv-paxoskv data "
	one, other := render(t, ""), render(t, "")
	for _, name := range []string{"password", "cluster.key"} {
		if field(one, data+name) == field(other, data+name) {
			t.Errorf("two installations have the same %s", name)
		}
	}
	key, err := base64.StdEncoding.DecodeString(field(one, data+"cluster.key").(string))
	must(t, err)
	path := filepath.Join(t.TempDir(), "cluster.key")
	must(t, os.WriteFile(path, key, 0o600))
	must(t, os.Chmod(path, os.FileMode(field(one, pod+"volumes 0 secret defaultMode").(int))))
	_, err = seal.Load(path)
	must(t, err)

	own := render(t, "--set existingSecret=mine")
	same(t, "generated Secret", own["Secret"], nil)
	same(t, "mounted Secret", field(own, pod+"volumes 0 secret secretName"), "mine")
}

func TestChartMaxMemory(t *testing.T) {
	for limit, want := range map[string]int64{`"1.5Gi"`: 768 << 20, `"500M"`: 250e6,
		"64000000000": 32e9, "null": 0} {
		release := render(t, "--set maxMemoryPercent=50 --set-json resources.limits.memory="+limit)
		same(t, limit, serveFlag(release, "--max-memory"), fmt.Sprint(want))
	}
}

func TestChartMonitoring(t *testing.T) {
	text, err := os.ReadFile("../monitoring/alerts.yml")
	must(t, err)
	var alerts any
	must(t, yaml.Unmarshal(text, &alerts))
	release := render(t, monitored)
	same(t, "rules", field(release, "PrometheusRule kv-paxoskv spec groups 0"),
		field(alerts, "groups 0"))
	same(t, "scraped", field(release, "ServiceMonitor kv-paxoskv spec selector matchLabels"),
		field(release, "Service kv-paxoskv-peers metadata labels"))
}

// podsTest is for promtool: the only pod that runs is deleted after ten minutes.
const podsTest = `
rule_files: [rules.yml]
tests:
  - interval: 1m
    input_series:
      - series: wirepaxos_up{namespace="NAMESPACE",service="kv-paxoskv-peers",cluster="a"}
        values: 1x9 stale
      - series: wirepaxos_up{namespace="other",service="kv-paxoskv-peers",cluster="b"}
        values: 1x20
    promql_expr_test:
      - {expr: 'ALERTS{severity="critical"}', eval_time: 9m}
      - expr: count by (severity) (ALERTS{alertstate="firing"})
        eval_time: 16m
        exp_samples:
          - {labels: '{severity="critical"}', value: 1}
          - {labels: '{severity="warning"}', value: 1}
`

// The chart's own rules fire without any series of its pods.
func TestLongChartAlerts(t *testing.T) {
	tier.Long(t)
	rule := field(render(t, monitored), "PrometheusRule kv-paxoskv")
	tree, err := debian.Program(t.Context(), "prometheus", t.Logf)
	if errors.Is(err, debian.ErrMissing) {
		t.Skip("needs promtool: ", err)
	}
	must(t, err)
	rules, err := yaml.Marshal(map[string][]any{"groups": {field(rule, "spec groups 1")}})
	must(t, err)
	dir := t.TempDir()
	test := strings.Replace(podsTest, "NAMESPACE", field(rule, "metadata namespace").(string), 1)
	must(t, os.WriteFile(dir+"/rules.yml", rules, 0o600))
	must(t, os.WriteFile(dir+"/test.yml", []byte(test), 0o600))
	promtool := tree.Command(t.Context(), "promtool", "test", "rules", dir+"/test.yml")
	if output, err := promtool.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, output)
	}
}

func TestChartAFXDP(t *testing.T) {
	release := render(t, "-f chart/values-afxdp.yaml")
	f, err := cluster.FromPeers(field(release, peerList).(string))
	must(t, err)
	same(t, "transport", f.Transport, cluster.TransportAFXDP)
	same(t, "hostNetwork", field(release, pod+"hostNetwork"), true)
}

func TestChartRefusals(t *testing.T) {
	for values, want := range map[string]string{
		"resources.limits.memory=4gb": "is no size",
		"replicas=8":                  "replicas",
		"afxdp.macs={a,b}":            "only 2 MACs",
	} {
		_, err := helm(t, "template kv chart --set "+values)
		_, complaint, _ := strings.Cut(fmt.Sprint(err), "Error: ")
		if !strings.Contains(complaint, want) {
			t.Errorf("%s: got %v, want %q", values, err, want)
		}
	}
}

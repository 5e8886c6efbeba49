//go:build system || long

package hosts

import (
	"bytes"
	"strings"
	"testing"

	"wirepaxos/paxos/cluster"
)

func TestLayouts(t *testing.T) {
	for _, c := range []struct {
		hosts, replicas int
		want            string
	}{
		{2, 0, "r1 | r2 + r3 + c4"},
		{2, 5, "r1 | r2 + r3 + r4 + r5 + c6"},
		{3, 0, "r1 | r2 + r3 | c4"},
		{4, 0, "r1 | r2 | r3 | c4"},
		{4, 7, "r1 | r2 + r3 + r4 | r5 + r6 + r7 | c8"},
		{5, 0, "r1 | r2 | r3 | l4 | c5"},
		{6, 0, "a1 | a2 | a3 | p4 | l5 | c6"},
		{6, 5, "r1 | r2 | r3 | r4 | r5 | c6"},
		{8, 0, "r1 | r2 | r3 | r4 | r5 | r6 | r7 | c8"},
	} {
		m := inspected(t, c.hosts, func(config *Config) { config.Replicas = c.replicas })
		var roles []string
		for _, h := range m.hosts {
			roles = append(roles, h.role())
		}
		brief := strings.NewReplacer("replica ", "r", "client ", "c", "learner ", "l",
			"acceptor ", "a", "proposer ", "p")
		if got := brief.Replace(strings.Join(roles, " | ")); got != c.want {
			t.Errorf("%d hosts, --replicas %d: %s, want %s", c.hosts, c.replicas, got, c.want)
		}
		f := clusterOf(t, m)
		if got := len(f.Endpoints()); got != c.hosts {
			t.Errorf("%s: %d processes, want one for each host", c.want, got)
		}
	}
}

// clusterOf returns the cluster file of the first set-up.
func clusterOf(t *testing.T, m *measurement) *cluster.File {
	m.adapt()
	jobs, err := m.jobs(m.setups[0])
	if err != nil {
		t.Fatal(err)
	}
	f, _, err := cluster.Parse(clusterFile, jobs[0].Cluster)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestSettingsReachTheClusterFile(t *testing.T) {
	m := inspected(t, 2, func(c *Config) {
		c.Settings, c.Cores = []string{"window=512"}, []int{5, 7}
		c.Cluster.MTU = 1400
	})
	f := clusterOf(t, m)
	if f.Window != 512 || f.MTU != 1400 || f.Nodes[0].Core != 5 || f.Nodes[3].Core != 7 {
		t.Errorf("the file is\n%s", f.Encode())
	}
	m.hosts[1].facts.Hardware.MTU = 1300
	if err := m.faultsOf(m.hosts[1]); err == nil || !strings.Contains(err.Error(), "MTU of 1300") {
		t.Errorf("with --mtu above that of a NIC: %v", err)
	}
}

func TestResultHasNoKey(t *testing.T) {
	m := inspected(t, 3, func(c *Config) { c.Cluster.Encrypted = true })
	jobs, err := m.jobs(m.setups[0])
	if err != nil {
		t.Fatal(err)
	}
	m.files.addRun("one", m.hosts, jobs, []*record{{}, {}, {}})
	if !bytes.Contains(m.files["runs/one/commands.txt"], []byte("b: wirepaxos replica")) ||
		len(jobs[0].Key) == 0 {
		t.Fatalf("the files are %q", m.files)
	}
	for name, data := range m.files {
		for _, j := range jobs {
			if bytes.Contains(data, bytes.TrimSpace(j.Key)) {
				t.Errorf("%s has the key of %s", name, j.Name)
			}
		}
	}
	const booted = `isolcpus=2 rd.luks.key=/k cloud.token="a b" url=https://me:word@example.org/x`
	const want = "isolcpus=2 rd.luks.key=… cloud.token=… url=https://…@example.org/x"
	if got := withoutSecrets(booted); got != want {
		t.Errorf("the kernel's command line is kept as %s", got)
	}
}

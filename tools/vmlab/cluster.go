package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"wirepaxos/paxos/cluster"
	"wirepaxos/tools/vmlab/internal/script"
)

// clusterFile returns the cluster between two NICs: three acceptors on one; proposer, learner and
// client on the other. The leader timeout is long because an emulated machine may stall.
func clusterFile() string {
	text := `cluster = "0x766d6c61622d7a63"
transport = "afxdp"
mode = "zerocopy"

[timing]
heartbeat = "5ms"
leader_timeout = "1s"
`
	hub := plugged(plugHubs + 1)
	node := func(id int, roles string, n machineNIC) {
		text += fmt.Sprintf("\n[[node]]\nid = %d\nroles = [%s]\ninterface = %q\nmac = %q\n", id,
			roles, n.name, n.mac)
	}
	for id := 1; id <= 3; id++ {
		node(id, `"acceptor"`, hub[0])
		text += fmt.Sprintf("identity = \"0x766d6c616200000%d\"\n", id)
	}
	node(4, `"proposer", "learner"`, hub[1])
	node(5, `"client"`, hub[1])
	return text
}

// stateOf returns the state directory of a run. It is not below /tmp, over which the guest mounts a
// tmpfs.
func stateOf(run int) string { return fmt.Sprintf("/state%d", run) }

// addStates adds the state directory of each run, with the identities of the acceptors.
func addStates(a *archive, folder string) error {
	f, _, err := cluster.Parse("cluster.toml", []byte(clusterFile()))
	if err != nil {
		return err
	}
	made := filepath.Join(folder, "state")
	if err := errors.Join(os.Mkdir(made, 0o700), f.KeepIdentities(made)); err != nil {
		return err
	}
	entries, err := os.ReadDir(made)
	for run := range clusterRuns() {
		a.folder(stateOf(run)[1:])
		for _, e := range entries {
			content, reading := os.ReadFile(filepath.Join(made, e.Name()))
			err = errors.Join(err, reading)
			a.file(stateOf(run)[1:]+"/"+e.Name(), 0o600, content)
		}
	}
	return err
}

// clusterRun is one way to run the cluster.
type clusterRun struct {
	mode        string
	multicast   bool
	outstanding int
	values      int
	turn        int
}

// clusterRuns returns all runs, copy and zero-copy in turn.
func clusterRuns() []clusterRun {
	var runs []clusterRun
	for _, kind := range []struct {
		multicast                  bool
		outstanding, values, turns int
	}{{false, 1, 400, 3}, {true, 1, 400, 1}, {false, 64, 8000, 1}} {
		for turn := range kind.turns {
			for _, mode := range []string{"copy", "zerocopy"} {
				runs = append(runs, clusterRun{mode, kind.multicast, kind.outstanding,
					kind.values, turn})
			}
		}
	}
	return runs
}

// kind describes the run's load. Runs of the same kind are compared with each other.
func (r clusterRun) kind() string {
	if r.multicast {
		return fmt.Sprintf("%d outstanding, multicast", r.outstanding)
	}
	return fmt.Sprintf("%d outstanding", r.outstanding)
}

// name returns the name of the run's step.
func (r clusterRun) name() string {
	name := fmt.Sprintf("cluster-%s-%d", r.mode, r.outstanding)
	if r.multicast {
		name += "-multicast"
	}
	return fmt.Sprintf("%s-%c", name, 'a'+r.turn)
}

// step runs the acceptors in one process and the rest in another, whose loop is on the isolated
// core. Both sleep when idle, because a spinning loop would take time from the emulated NICs.
func (r clusterRun) step(i int) script.Step {
	result, state := fmt.Sprintf("/tmp/result%d.json", i), stateOf(i)
	common := []string{"--config", "/etc/cluster.toml", "--state-dir", state, "--mode", r.mode,
		fmt.Sprintf("--multicast=%v", r.multicast),
		"--idle", "block", "--quiet", "--insecure"}
	acceptors := append([]string{"/bin/wirepaxos", "acceptor", "--id", "1,2,3"}, common...)
	client := append([]string{"/bin/wirepaxos", "client", "--id", "5,4", "--check",
		"--progress=false", "--core", fmt.Sprint(cores - 1),
		"--outstanding", fmt.Sprint(r.outstanding), "--warmup", "500ms", "--values",
		fmt.Sprint(r.values), "--duration", "60s",
		"--json", result}, common...)
	return script.Step{
		Name: r.name(), Title: fmt.Sprintf(
			"three acceptors on one NIC, the rest on another: %s, %s", r.mode, r.kind()),
		Commands: [][]string{acceptors, client}, TimeoutS: stepTimeS, Show: result,
	}
}

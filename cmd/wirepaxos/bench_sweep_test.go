package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

// aloneFile writes the file of a cluster with one node, which is its client too.
func aloneFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "cluster.toml")
	if err := os.WriteFile(path, []byte(`cluster = "0x0000000000000007"
transport = "mem"
storage = "memory"
node = [{id = 1, roles = ["replica", "client"]}]`), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestInterruptedSweepIsDrawn(t *testing.T) {
	tier.System(t)
	t.Parallel()
	file := aloneFile(t)
	steps := "200"
	for i := 201; i < 2000; i++ {
		steps += fmt.Sprint(",", i)
	}
	saved := interrupted(t, "201 values/s offered", strings.Fields("client --id 1 --experiment "+
		"--sweep rate --arrivals constant --duration 20ms --warmup 0s --ready 1h -f "+file+
		" --steps "+steps)...)
	dir := filepath.Dir(file)
	if err := os.WriteFile(dir+"/a.json", []byte(saved), 0o600); err != nil {
		t.Fatal(err)
	}
	_, stdout, stderr := runProgram(t, "bench", "report", dir+"/a.json")
	page, _ := os.ReadFile(dir + "/report/index.html")
	for _, want := range []string{"a: the sweep was interrupted", "<td>201 values/s offered",
		"stroke-dasharray", "(not pinned)", "<th>max pause"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q\n%s%s", want, stdout, stderr)
		}
	}
}

func TestSweepAndExperimentRefuse(t *testing.T) {
	tier.System(t)
	t.Parallel()
	line := "client --id 1 --experiment -f " + aloneFile(t) + " "
	for flags, want := range map[string]string{
		"--sweep size": "clients or rate", "--steps 1,2": "--sweep",
		"--storage wal":            "keeps nothing",
		"--sweep clients --rate 5": "closed loop", "--sweep rate --values 5": "single run",
		"--sweep clients --steps 4,2": "rising", "--sweep clients --steps 99999": "16384",
		"--state-dir " + t.TempDir(): "of its own",
	} {
		refused(t, strings.Fields(line+flags), want)
	}
}

// The file's own cluster drops frames with another id, so an experiment cannot vote there.
func TestExperimentHasAnotherID(t *testing.T) {
	tier.System(t)
	f, _, err := cluster.Load(aloneFile(t))
	if err == nil {
		err = asExperiment(f, &pflag.FlagSet{})
	}
	if err != nil || f.Cluster == 7 {
		t.Errorf("%+v, %v", f, err)
	}
}

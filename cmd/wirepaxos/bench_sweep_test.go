package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"wirepaxos/bench"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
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

func TestSweepWritesTheFilesOfEachStep(t *testing.T) {
	tier.System(t)
	t.Parallel()
	file := aloneFile(t)
	dir := filepath.Dir(file)
	_, stdout, stderr := runProgram(t, strings.Fields(fmt.Sprintf("client --id 1 --experiment "+
		"--sweep rate --steps 500,1000 --sizes 16,64 --p99 1h --arrivals constant --duration 20ms "+
		"--warmup 0s --ready 1h -f %s --hgrm %s/a.hgrm --hlog %[2]s/a.hlog --csv %[2]s/a.csv", file,
		dir))...)
	for _, extension := range []string{"hgrm", "hlog", "csv"} {
		found, _ := filepath.Glob(dir + "/a-*-bytes-*-per-s." + extension) // the pattern is sound
		if len(found) != 4 {
			t.Errorf("the files are %q, want four\n%s%s", found, stdout, stderr)
		}
	}
	if !strings.Contains(stdout, "(64 bytes): highest rate with p99 ≤ 1h0m0s: ") {
		t.Errorf("the result has no rate within the limit:\n%s", stdout)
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
		"--p99 1ms": "for a sweep", "--sweep clients --p99 1ms": "open loop",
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

// sweptCluster writes the file and the key of three replicas and a client into a directory. line
// returns the arguments of one of them.
func sweptCluster(t *testing.T, dir string) (line func(format string, args ...any) []string) {
	first, err := cluster.FreePorts(4)
	if err != nil {
		t.Fatal(err)
	}
	text := "cluster = \"0x0000000000000007\"\ntransport = \"udp\"\nstorage = \"memory\"\n" +
		"encrypt = true\n"
	for i, role := range []string{"replica", "replica", "replica", "client"} {
		text += fmt.Sprintf("[[node]]\nid = %d\nroles = [%q]\nip = \"127.0.0.1\"\nport = %d\n",
			i+1, role, int(first)+i)
	}
	if err := os.WriteFile(dir+"/c.toml", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	runProgram(t, "key", "new", dir+"/key")
	return func(format string, args ...any) []string {
		return strings.Fields(fmt.Sprintf(format, args...) + " --experiment -f " + dir +
			"/c.toml --key " + dir + "/key --leader-timeout 300ms")
	}
}

// A majority serves without the third replica, whose link may still reset.
func TestSweepWaitsForEveryNode(t *testing.T) {
	tier.System(t)
	t.Parallel()
	dir := shortDir(t)
	line := sweptCluster(t, dir)
	launch(t, line("replica --id 1 --control %s/1", dir)...)
	launch(t, line("replica --id 2 --control %s/2", dir)...)
	const sweep = "client --id 4 --sweep clients --steps 1 --duration 20ms --warmup 10ms --ready "
	// A cluster that stays without the node is still measured.
	stalltest.Await(t, "a sweep ends after --ready", func() bool {
		_, stdout, _ := runProgram(t, line(sweep+"1s")...)
		return strings.Contains(stdout, "The figures are unknown for replica 3")
	})
	client := launch(t, line(sweep+"1h --json %s/s.json", dir)...)
	stalltest.Await(t, "the client waits", func() bool {
		return strings.Contains(client.Stdout.String(), "replica 3")
	})
	launch(t, line("replica --id 3 --control %s/3", dir)...)
	client.status()
	s, err := bench.ReadSuite(dir + "/s.json")
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range s.Scenarios[0].Points[0].Nodes {
		if n.Setup == nil {
			t.Errorf("the first step ran without %s:\n%s", n.Name, client.Stdout.String())
		}
	}
}

// The client's own flags differ from those of the replicas, of which the leader dies in the sweep.
func TestSweepDescribesTheCluster(t *testing.T) {
	tier.System(t)
	t.Parallel()
	dir := shortDir(t)
	line := sweptCluster(t, dir)
	var replicas []*program
	for id := 1; id <= 3; id++ {
		replicas = append(replicas,
			launch(t, line("replica --id %d --batch off --control %s/%[1]d", id, dir)...))
	}
	leader := 0
	stalltest.Await(t, "all replicas run, and one leads", func() bool {
		for i := range replicas {
			var s control.Status
			if control.Ask(fmt.Sprint(dir, "/", i+1), "status", &s) != nil {
				return false
			}
			if s.Proposers[0].Leads {
				leader = i + 1
			}
		}
		return leader != 0
	})
	client := launch(t, line("client --id 4 --sweep clients --steps 1,2,3 --duration 1s "+
		"--warmup 10ms --ready 1h --json %s/s.json", dir)...)
	stalltest.Await(t, "the first step", func() bool {
		return strings.Contains(client.Stdout.String(), "1 client ")
	})
	_ = replicas[leader-1].Cmd.Process.Kill()
	client.status()
	said := strings.Join(strings.Fields(client.Stdout.String()), " ")
	for _, want := range []string{"The nodes differ in batch: off (replica 1, replica 2, replica 3) " +
		"against instance (client 4)", "storage memory, batch off, encrypted",
		fmt.Sprint("had stopped answering: replica ", leader), "The leader changed to"} {
		if !strings.Contains(said, want) {
			t.Errorf("the output lacks %q:\n%s", want, client.Stdout.String())
		}
	}
	s, err := bench.ReadSuite(dir + "/s.json")
	if err != nil {
		t.Fatal(err)
	}
	p := &s.Scenarios[0].Points[0]
	if c := p.Config; c.Batch != "off" || !c.Encrypted || p.Nodes[0].Activity.Ticks == 0 {
		t.Errorf("the first step is %+v, with %+v", c, p.Nodes[0].Activity)
	}
}

//go:build system || long

package doctor

import (
	"cmp"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/dataplane/nic"
)

// files are the contents of a machine's files, by path.
type files map[string]string

// sound returns the files of a machine with 8 cores, 2 and 3 for loops, where nothing is wrong.
func sound() files {
	f := files{
		"/proc/sys/kernel/osrelease":           "6.18.44\n",
		"/proc/sys/kernel/sched_rt_runtime_us": "950000\n",
		"/proc/self/status":                    "Name:\tx\nCapEff:\t000001ffffffffff\n",
		"/proc/self/limits":                    "Limit                     Soft Limit           Hard Limit           Units\nMax locked memory         8388608              8388608              bytes\n",
		"/proc/self/mountinfo":                 "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n",
		"/proc/cmdline":                        "quiet isolcpus=2-3 nohz_full=2-3 rcu_nocbs=2-3\n",
		"/proc/stat":                           "cpu  1000 0 1000 50000 0 0 0 0 0 0\ncpu0 1 1 1 1 1 1 1 1 1 1\n",
		"/proc/irq/24/smp_affinity_list":       "0-7\n",
		"/proc/irq/24/effective_affinity_list": "1\n",
		"/proc/irq/25/smp_affinity_list":       "0-1,4-7\n",

		"/sys/devices/system/clocksource/clocksource0/current_clocksource":   "tsc\n",
		"/sys/devices/system/clocksource/clocksource0/available_clocksource": "tsc hpet acpi_pm \n",
		"/sys/kernel/mm/transparent_hugepage/enabled":                        "always [madvise] never\n",
		"/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages":             "64\n",
		"/sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages":           "60\n",
		"/sys/devices/system/cpu/isolated":                                   "2-3\n",
		"/sys/devices/system/cpu/nohz_full":                                  "2-3\n",
		"/sys/devices/system/cpu/online":                                     "0-7\n",
		"/sys/devices/system/cpu/possible":                                   "0-7\n",
		"/sys/devices/system/node/node0/cpulist":                             "0-3\n",
	}
	for _, core := range []string{"2", "3"} {
		dir := "/sys/devices/system/cpu/cpu" + core
		f[dir+"/topology/thread_siblings_list"] = core + "\n"
		f[dir+"/node0/cpulist"] = "0-3\n"
		f[dir+"/cpufreq/scaling_governor"] = "performance\n"
		f[dir+"/cpuidle/state0/name"], f[dir+"/cpuidle/state0/latency"],
			f[dir+"/cpuidle/state0/disable"] = "POLL\n", "0\n", "0\n"
		f[dir+"/cpuidle/state1/name"], f[dir+"/cpuidle/state1/latency"],
			f[dir+"/cpuidle/state1/disable"] = "C1\n", "2\n", "0\n"
		f[dir+"/cpuidle/state2/name"], f[dir+"/cpuidle/state2/latency"],
			f[dir+"/cpuidle/state2/disable"] = "C6\n", "133\n", "1\n"
	}
	return f
}

// machine is a machine that tests make up. It has one interface that processes may use.
type machine struct {
	files    files
	nic      nic.Interface
	settings Settings
	others   []nic.Interface // all interfaces
	listed   error
	tried    []Attempt
	held     error
	copies   string // the file system, if it copies on write
	user     string // "": wirepaxos

	inherited                []int // the affinity, if it is not all cores
	isolated                 []int // as in Source
	lacksLong, lacksBusyPoll bool
}

var mac = net.HardwareAddr{2, 0, 0, 0, 0, 1}

func soundMachine() *machine {
	return &machine{
		files: sound(),
		nic: nic.Interface{Name: "eth1", Kind: "device", Bus: "0000:3b:00.0", Driver: "ice",
			MTU: 1500, MAC: mac.String(), Up: true, Running: true, Queues: nic.Queues{Combined: 1},
			XDP: nic.XDP{Known: true, Native: true, ZeroCopy: true}},
		settings: Settings{Offloads: map[string]bool{"rx-gro": true}, Fixed: map[string]bool{}},
		others: []nic.Interface{{Name: "eth1", Kind: "device", Bus: "0000:3b:00.0",
			Driver: "ice", XDP: nic.XDP{Known: true}}},
		tried: []Attempt{{What: "AF_XDP socket"}},
	}
}

func (m *machine) source(t *testing.T) *Source {
	t.Helper()
	root := t.TempDir()
	for path, content := range m.files {
		path = filepath.Join(root, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	interfaces := func(names ...string) ([]nic.Interface, error) {
		if len(names) == 0 {
			return m.others, m.listed
		}
		if names[0] != m.nic.Name {
			return nil, nic.ErrNoInterface
		}
		return []nic.Interface{m.nic}, nil
	}
	all := []int{0, 1, 2, 3, 4, 5, 6, 7}
	cores := all
	if m.inherited != nil {
		cores = m.inherited
	}
	return &Source{
		Root:          root,
		Interfaces:    interfaces,
		Settings:      func(*nic.Interface) Settings { return m.settings },
		Try:           func(bool) []Attempt { return m.tried },
		Open:          func(string) error { return m.held },
		Cores:         cores,
		Pinnable:      all,
		Isolated:      m.isolated,
		LacksLong:     m.lacksLong,
		LacksBusyPoll: m.lacksBusyPoll,
		Program:       "/usr/bin/wirepaxos",
		User:          cmp.Or(m.user, "wirepaxos"),
		CopiesOnWrite: func(string) (string, string) {
			if m.copies == "" {
				return "", ""
			}
			return m.copies, "take ext4"
		},
	}
}

// cluster returns the Need of two loops, one of which has a queue.
func cluster() *Need {
	return &Need{
		AFXDP: true,
		Loops: []Loop{{Name: "node 1", Core: 2, Interface: "eth1", Spins: true},
			{Name: "node 2", Core: 3, Interface: "eth1"}},
		NICs: []NIC{{Name: "node 1", Interface: "eth1", Mode: "auto", MTU: 1400, MAC: mac,
			EtherType: 0x88B5, Port: 7471}},
	}
}

// line returns the worst line about something.
func (p *Page) line(t *testing.T, what string) Line {
	t.Helper()
	var worst *Line
	for _, l := range p.Lines {
		if l.What == what && (worst == nil || l.Grade > worst.Grade) {
			worst = &l
		}
	}
	if worst == nil {
		t.Fatalf("no line about %q in %v", what, p.Lines)
	}
	return *worst
}

// finding is the line that a page must have after one change of a sound machine or its Need.
type finding struct {
	name   string
	change func(m *machine, n *Need)
	what   string
	grade  Grade
	text   string
	fix    string
}

// check examines the changed machine. All other lines must be green.
func (c *finding) check(t *testing.T) {
	m, n := soundMachine(), cluster()
	c.change(m, n)
	page := Examine(n, m.source(t))
	l := page.line(t, c.what)
	if l.Grade != c.grade || !strings.Contains(l.Text, c.text) ||
		!strings.Contains(l.Mend, c.fix) {
		t.Errorf("%v, %v: want %v with %q, fixed by %q", l.Grade, l, c.grade, c.text, c.fix)
	}
	for _, l := range page.Lines {
		if l.Grade > Green && l.Mend == "" || l.Grade == Green && l.Mend != "" {
			t.Errorf("%v, fixed by %q: %v", l.Grade, l.Mend, l)
		}
		if strings.ContainsAny(l.String(), "\n") {
			t.Errorf("more than a line: %v", l)
		}
		if l.Grade > Green && l.What != c.what {
			t.Errorf("another line is %v: %v", l.Grade, l)
		}
	}
	if page.Worst() != c.grade || page.First() != l && c.grade > Green {
		t.Errorf("worst %v, first %v", page.Worst(), page.First())
	}
}

var errRefused = errors.New("refused")

// logsIn puts the logs into a directory of a machine with several file systems.
func logsIn(dir string) func(*machine, *Need) {
	return func(m *machine, n *Need) {
		n.LogDir = dir
		m.files["/proc/self/mountinfo"] = `2 1 0:2 / /in\040memory rw shared:1 - tmpfs tmpfs rw
3 2 8:2 / /in\040memory/disk rw - xfs /dev/sda2 rw
1 0 8:1 / / rw - ext4 /dev/sda1 rw
4 1 0:4 / /old rw - overlay overlay rw,lowerdir=l,upperdir=u,workdir=w,volatile
5 1 0:5 / /new rw - overlay overlay rw,lowerdir=l,upperdir=u,workdir=w,fsync=volatile,uuid=on
`
	}
}

// inCgroup puts the process into cgroups. files are names and contents, in turn.
func inCgroup(groups string, files ...string) func(*machine, *Need) {
	return func(m *machine, _ *Need) {
		m.files["/proc/self/cgroup"] = groups + "\n"
		for i := 0; i < len(files); i += 2 {
			m.files["/sys/fs/cgroup/"+files[i]] = files[i+1] + "\n"
		}
	}
}

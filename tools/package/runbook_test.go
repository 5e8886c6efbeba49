package main

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/releasetest"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/clustertest"
	"wirepaxos/paxos/control"
)

// patience is how long a test waits for something that must happen.
const patience = stalltest.Timeout

var await = stalltest.Poll{Pause: 20 * time.Millisecond}.Await

// site is three machines of the runbook on this one: a cluster over the loopback. It runs the
// commands of the runbook, with a folder in the place of /, and does what systemd would do.
type site struct {
	t       *testing.T
	folder  string
	program string // that is installed
	at      string // the unit whose socket commands find, such as "node-1"; "": all
	running map[string]*systemtest.Process
	told    bytes.Buffer
}

// newSite makes the cluster file. The nodes keep logs.
func newSite(t *testing.T, program string) *site {
	t.Helper()
	s := &site{t: t, folder: t.TempDir(), program: program,
		running: map[string]*systemtest.Process{}}
	for _, sub := range []string{"etc/wirepaxos", "run/wirepaxos", "var/lib"} {
		must(t, os.MkdirAll(filepath.Join(s.folder, sub), 0o755))
	}
	s.sh("wirepaxos cluster new --local 3 > /etc/wirepaxos/cluster.toml 2>/dev/null")
	clustertest.ClaimPorts(t, s.here("/etc/wirepaxos/cluster.toml"))
	s.sh("mv /etc/wirepaxos/cluster.state /var/lib/wirepaxos")
	s.sh(`sed -i 's/^storage .*/storage = "wal"/' /etc/wirepaxos/cluster.toml`)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(s.told.String())
		}
	})
	return s
}

var (
	paths = regexp.MustCompile(
		`/(etc/wirepaxos|run/wirepaxos|var/lib/wirepaxos|var/lib/paxoskv)\b`)
	perNode = regexp.MustCompile(`@1|node-1| admin | key (reload|status)`)
	calls   = regexp.MustCompile(`(^| )wirepaxos `)
)

// here returns a command for this site.
func (s *site) here(line string) string {
	line = calls.ReplaceAllString(strings.ReplaceAll(line, "/usr/bin/", ""), "${1}"+s.program+" ")
	return paths.ReplaceAllString(line, s.folder+"/$1")
}

// sh runs a command, which must succeed, and returns its output.
func (s *site) sh(line string) string {
	s.t.Helper()
	return run(s.t, "sh", "-c", "cd "+s.folder+" && "+
		s.here("export WIREPAXOS_RUN_DIR=/run/wirepaxos/"+s.at+" && "+line))
}

// do runs a line of the runbook.
func (s *site) do(line string) string {
	s.t.Helper()
	line = strings.TrimPrefix(line, "sudo -u wirepaxos ") // there is no such user
	words := strings.Fields(line)
	switch {
	case words[0] == "apt":
		return "" // the test has changed s.program
	case words[0] == "install":
		line = strings.Replace(line, "-o wirepaxos ", "", 1) // there is no such user
	case words[0] == "systemctl":
		name := words[len(words)-1]
		s.stop(name)
		s.start(name)
		return ""
	}
	return s.sh(line)
}

var command = regexp.MustCompile(`(?m)^ExecStart=((?:.*\\\n)*.*)$`)

var configOfUnit = regexp.MustCompile(`(?m)^Environment=\w+_CONFIG=(.*)$`)

// startLine returns the command of a unit. It has the file as a flag, which older releases need.
func startLine(unit []byte) string {
	return fmt.Sprintf("%s --config %s", command.FindSubmatch(unit)[1],
		configOfUnit.FindSubmatch(unit)[1])
}

// start starts a node by the command of its unit, and waits until it says that it is ready.
func (s *site) start(name string) {
	s.t.Helper()
	_, id, _ := strings.Cut(name, "@")
	text, err := os.ReadFile("systemd/wirepaxos@.service")
	must(s.t, err)
	line := startLine(text)
	options := "--state-dir /var/lib/wirepaxos"
	if _, err := os.Stat(s.folder + "/etc/wirepaxos/cluster.key"); err == nil {
		options += " --key /etc/wirepaxos/cluster.key"
	}
	line = strings.NewReplacer("\\\n", " ", "%i", id, "$ROLE", "replica",
		"$OPTIONS", options).Replace(line)
	must(s.t, os.MkdirAll(s.folder+"/run/wirepaxos/node-"+id, 0o755))
	s.launch(name, line)
}

func (s *site) launch(name, line string) {
	s.t.Helper()
	socket, err := net.ListenPacket("unixgram", filepath.Join(s.folder, "run", name))
	must(s.t, err)
	defer os.Remove(socket.LocalAddr().String())
	defer socket.Close()
	c := exec.Command("sh", "-c", "exec "+s.here(line))
	c.Env = append(os.Environ(), "NOTIFY_SOCKET="+socket.LocalAddr().String())
	log, err := os.OpenFile(filepath.Join(s.folder, name+".log"),
		os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	must(s.t, err)
	defer log.Close()
	c.Stderr, c.Stdout = log, log
	s.running[name] = systemtest.Start(s.t, c)
	_ = socket.SetReadDeadline(time.Now().Add(patience))
	if _, _, err := socket.ReadFrom(make([]byte, 64)); err != nil {
		s.t.Fatalf("%s does not say that it is ready: %v\n%s", name, err, s.log(name))
	}
}

func (s *site) log(name string) string {
	text, _ := os.ReadFile(filepath.Join(s.folder, name+".log")) // missing: ""
	return string(text)
}

func (s *site) stop(name string) {
	if c := s.running[name]; c != nil {
		_ = c.Stop()
		delete(s.running, name)
	}
}

// status asks a node.
func (s *site) status(name string) *control.Status {
	all := &control.Status{}
	socket := "/run/wirepaxos/" + name + "/control"
	if control.Ask(s.here(socket), "status", all) != nil {
		return &control.Status{}
	}
	return all
}

// eventually waits until done returns true.
func (s *site) eventually(what string, done func() bool) {
	s.t.Helper()
	await(s.t, what, done,
		func() string { return s.log("wirepaxos@1") + s.log("wirepaxos@2") + s.log("wirepaxos@3") })
}

// allVote waits until the leader says that all acceptors vote.
func (s *site) allVote() {
	s.t.Helper()
	s.eventually("all acceptors vote", func() bool {
		for id := 1; id <= 3; id++ {
			line := fmt.Sprintf("wirepaxos admin status /run/wirepaxos/node-%d/control", id)
			text := s.sh(line + " --details || " + line) // earlier releases lack the flag
			if strings.Contains(text, "acceptors 1, 2, 3 vote") {
				return true
			}
		}
		return false
	})
}

// follow runs the commands below a heading. Those that name node 1 or ask the local node are for
// each node.
func (s *site) follow(heading string) {
	s.t.Helper()
	for _, line := range commands(s.t, heading) {
		for id := 1; id <= 3; id++ {
			s.at = fmt.Sprint("node-", id)
			s.do(forNode(asNode(line), id))
			s.at = ""
			if !perNode.MatchString(asNode(line)) {
				break
			}
		}
	}
}

// forNode returns a command of machine 1 for another machine.
func forNode(line string, id int) string {
	return strings.NewReplacer("@1", fmt.Sprint("@", id), "node-1", fmt.Sprint("node-", id),
		"paxoskv-1", fmt.Sprint("paxoskv-", id)).Replace(line)
}

// asNode returns a command of the store for a plain replica.
var asNode = strings.NewReplacer("paxoskv.key", "cluster.key", "paxoskv.toml", "cluster.toml",
	"paxoskv", "wirepaxos", "kv4.example", "MAC4", "kv5.example", "MAC5").Replace

// commands returns the commands of the operators' pages below a heading, or all.
func commands(t *testing.T, heading string) (lines []string) {
	t.Helper()
	var text []byte
	for _, name := range []string{"RUNBOOK", "operations", "upgrading", "cluster-files"} {
		page, err := os.ReadFile("../../docs/" + name + ".md")
		must(t, err)
		text = append(text, page...)
	}
	_, section, found := strings.Cut(string(text), heading+"\n")
	if !found {
		t.Fatalf("the runbook has no %q", heading)
	}
	if heading != "" {
		section, _, _ = strings.Cut(section, "\n## ")
	}
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "    ") {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}

// A cluster of the last release is upgraded node by node, as the runbook says, while a client
// submits values of several frames: old and new programs work together, and all learners deliver
// the same. Then the other commands of the runbook run on that cluster.
func TestLongRunbook(t *testing.T) {
	tier.Long(t)
	program := buildPrograms(t) + "/wirepaxos"
	release := releasetest.Build(t, "wirepaxos")
	s := newSite(t, release)
	s.sh(`sed -i 's/^max_value .*/max_value = 8192/' /etc/wirepaxos/cluster.toml`)
	for id := 1; id <= 3; id++ {
		s.start(fmt.Sprintf("wirepaxos@%d", id))
	}
	s.allVote()
	must(t, os.MkdirAll(s.folder+"/run/wirepaxos/client", 0o755))
	s.launch("client", "wirepaxos client --config /etc/wirepaxos/cluster.toml --id 4 --outstanding 8 "+
		"--size 5000 --duration 1h --control /run/wirepaxos/client/control")
	goesOn := func() {
		t.Helper()
		delivered := func() uint64 {
			if all := s.status("client").Clients; len(all) > 0 {
				return all[0].Counters.Delivered
			}
			return 0
		}
		from := delivered()
		s.eventually("values go on", func() bool { return delivered() > from+100 })
	}
	goesOn()
	for id := 1; id <= 3; id++ {
		s.program = program
		for _, line := range commands(t, "## An upgrade") {
			s.at = fmt.Sprint("node-", id)
			s.do(forNode(asNode(line), id))
		}
		s.allVote()
		goesOn()
		s.eventually("all peers acknowledge, and no link is at fault", func() bool {
			peers := s.status(fmt.Sprint("node-", id)).Peers
			wrong := func(p control.PeerStatus) bool {
				fault, _ := p.Fault()
				return !p.Acks || p.Narrow || fault != ""
			}
			return len(peers) == 3 && !slices.ContainsFunc(peers[:2], wrong)
		})
	}
	s.stop("client")
	s.eventually("the learners agree", func() bool {
		var all []control.LearnerStatus
		for id := 1; id <= 3; id++ {
			all = append(all, s.status(fmt.Sprintf("node-%d", id)).Learners...)
		}
		return len(all) == 3 && all[0].Delivered > 0 && all[0].Watermark >= all[0].High &&
			all[0].Hash == all[1].Hash && all[1].Hash == all[2].Hash &&
			all[0].Delivered == all[1].Delivered && all[1].Delivered == all[2].Delivered
	})

	s.changeKey()
	s.encrypt(release, goesOn)
	s.askMetrics()

	for id := 1; id <= 3; id++ {
		s.stop(fmt.Sprintf("wirepaxos@%d", id))
	}
	s.follow("### WirepaxosDisk")
	s.follow("## Recovery with a cluster file")
	s.allVote()
}

// changeKey gives a key to a cluster that has none.
func (s *site) changeKey() {
	s.t.Helper()
	s.follow("## A first key")
	s.follow("## A new key")
	s.allVote()
	for id := 1; id <= 3; id++ {
		keys := s.status(fmt.Sprintf("node-%d", id)).Keys
		if len(keys) != 1 || keys[0] != "send" {
			s.t.Errorf("node %d has the keys %q", id, keys)
		}
	}
}

// encrypt switches encryption on while a client of the last release runs.
func (s *site) encrypt(release string, goesOn func()) {
	s.t.Helper()
	const client = " client --config /etc/wirepaxos/cluster.toml --id 4 --duration 1h --key " +
		"/etc/wirepaxos/cluster.key --state-dir /var/lib/wirepaxos --control " +
		"/run/wirepaxos/client/control"
	s.launch("client", release+client)
	goesOn()
	s.follow("## Turning encryption on")
	s.sh("wirepaxos key reload /run/wirepaxos/client/control")
	goesOn()
	said := s.sh("wirepaxos key status /run/wirepaxos/*/control")
	if strings.Count(said, " encrypted\n") != 4 {
		s.t.Errorf("not all encrypt:\n%s", said)
	}
	s.stop("client")
}

// askMetrics checks that the unit for metrics finds all nodes.
func (s *site) askMetrics() {
	s.t.Helper()
	unit, err := os.ReadFile("systemd/wirepaxos-metrics.service")
	must(s.t, err)
	words := strings.Fields(string(command.FindSubmatch(unit)[1]))
	text := s.sh("wirepaxos top --once '" + words[len(words)-1] + "'")
	if strings.Count(text, " learner ") != 3 {
		s.t.Errorf("%s asks not all nodes:\n%s", words, text)
	}
}

// The program knows each command of the runbook, with its flags.
func TestLongCommandsExist(t *testing.T) {
	tier.Long(t)
	bin := buildPrograms(t)
	for _, line := range commands(t, "") {
		name := "wirepaxos"
		if strings.HasPrefix(line, "paxoskv ") {
			name = "paxoskv"
		}
		program := bin + "/" + name
		line, found := strings.CutPrefix(strings.TrimPrefix(line, "sudo -u wirepaxos "), name+" ")
		if !found {
			continue
		}
		line, _, _ = strings.Cut(line, " > ")
		t.Run(line, func(t *testing.T) {
			help := run(t, program, append(strings.Fields(line), "--help")...)
			// An unknown subcommand gets the help of its group, and no error.
			words, _, _ := strings.Cut(name+" "+line, " -")
			if strings.Contains(help, " [command]\n") &&
				!strings.Contains(help, words+" [command]\n") {
				t.Errorf("there is no such command:\n%s", help)
			}
		})
	}
}

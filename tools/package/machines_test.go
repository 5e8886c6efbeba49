package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/bench/netlab"
	"wirepaxos/paxos/control"
	"wirepaxos/tools/package/internal/manual"
)

// machines run the lines of a manual as they stand. Each has its own network, host name, /etc, /run
// and /var/lib. Machine 1 is kv1.example, with the addresses MAC1, and IP1 or 10.0.0.1, and so on.
type machines struct {
	t       *testing.T
	lab     *netlab.Lab
	folder  string
	bin     string
	words   *strings.Replacer
	running map[string]*netlab.Process // by the name of its log
}

func newMachines(t *testing.T, name string, count int, host netlab.HostSpec) *machines {
	t.Helper()
	netlab.Need(t)
	needPrograms(t, "unshare", "mount")
	bin := buildPrograms(t)
	m := &machines{t: t, bin: bin, running: map[string]*netlab.Process{}}
	var err error
	// The name is short, for sockets. /tmp may be in memory, where a node refuses to keep its log.
	m.folder, err = netlab.MkdirTemp("/var/tmp", "wp")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(m.folder) })
	spec := netlab.Spec{Name: fmt.Sprint(name, os.Getpid())}
	for id := 1; id <= count; id++ {
		host.Name = fmt.Sprint("m", id)
		spec.Hosts = append(spec.Hosts, host)
	}
	m.lab, err = netlab.Up(t.Context(), spec)
	must(t, err)
	t.Cleanup(func() {
		must(t, m.lab.Down())
		if t.Failed() {
			t.Log(m.logs())
		}
	})
	hosts, words := "", []string{"eth1", netlab.Interface, "/usr/bin/", "", "--core 2", "--core 0"}
	for i, h := range m.lab.Hosts() {
		hosts += fmt.Sprintf("%v kv%d.example\n", h.IP, i+1)
		words = append(words, fmt.Sprint("MAC", i+1), h.MAC.String())
		words = append(words, fmt.Sprint("IP", i+1), h.IP.String())
		words = append(words, fmt.Sprint("10.0.0.", i+1), h.IP.String())
	}
	m.words = strings.NewReplacer(words...)
	for id := 1; id <= count; id++ {
		for _, sub := range []string{"etc/wirepaxos", "run", "var/lib", "home"} {
			must(t, os.MkdirAll(m.path(id, sub), 0o755))
		}
		must(t, os.WriteFile(m.path(id, "etc/hosts"), []byte(hosts), 0o644))
	}
	return m
}

// path returns the place of a machine's file on this one.
func (m *machines) path(id int, file string) string {
	return filepath.Join(m.folder, fmt.Sprint(id), file)
}

func (m *machines) logs() (text string) {
	paths, _ := filepath.Glob(m.folder + "/*.log") // the pattern is sound
	for _, path := range paths {
		text += fmt.Sprintf("--- %s\n%s", filepath.Base(path), m.log(filepath.Base(path)))
	}
	return text
}

func (m *machines) log(name string) string {
	text, _ := os.ReadFile(filepath.Join(m.folder, name)) // missing: ""
	return string(text)
}

// enter gives a shell the files and the host name of the machine in $0.
const enter = `set -e; cd "$0/home"; for d in run var/lib etc; do mount -n --bind "$0/$d" /$d; done
echo machine > /proc/sys/kernel/hostname
`

func (m *machines) command(id int, line string) *exec.Cmd {
	c := exec.Command("unshare", "--mount", "--uts", "--propagation", "private", "sh", "-c",
		enter+m.words.Replace(line), m.path(id, ""))
	// The machines share few cores, so their loops sleep and wait longer for a leader.
	c.Env = []string{"PATH=" + m.bin + ":" + os.Getenv("PATH"), "WIREPAXOS_IDLE=block",
		"WIREPAXOS_HEARTBEAT=20ms", "WIREPAXOS_LEADER_TIMEOUT=300ms", "WIREPAXOS_DURATION=200ms",
		"TMPDIR=" + m.folder, "WIREPAXOS_RUN_DIR=/run/wirepaxos"} // they share /tmp
	return c
}

// try runs a line on a machine, and returns its output.
func (m *machines) try(id int, line string) (string, error) {
	var out strings.Builder
	c := m.command(id, line)
	c.Stdout, c.Stderr = &out, &out
	p, err := m.lab.Start(fmt.Sprint("m", id), c)
	if err == nil {
		defer time.AfterFunc(patience, p.End).Stop()
		err = p.Wait()
	}
	return out.String(), err
}

// sh runs a line that must succeed.
func (m *machines) sh(id int, line string) string {
	m.t.Helper()
	out, err := m.try(id, line)
	if err != nil {
		m.t.Fatalf("machine %d: %s: %v\n%s", id, line, err, out)
	}
	return out
}

// printed checks that an output matches all patterns.
func (m *machines) printed(out string, patterns ...string) {
	m.t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(out) {
			m.t.Errorf("the output lacks %q:\n%s", pattern, out)
		}
	}
}

// start starts a program that goes on, and returns the name of its log. setUp is shell code.
func (m *machines) start(id int, setUp, line string) string {
	m.t.Helper()
	name := fmt.Sprintf("%s@%d.log", filepath.Base(strings.Fields(line)[0]), id)
	log, err := os.OpenFile(filepath.Join(m.folder, name),
		os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	must(m.t, err)
	defer log.Close()
	c := m.command(id, setUp+"\nexec "+line)
	c.Stdout, c.Stderr = log, log
	m.running[name], err = m.lab.Start(fmt.Sprint("m", id), c)
	must(m.t, err)
	return name
}

// end sends a signal to a program, such as "paxoskv@1", and waits for its end.
func (m *machines) end(name string, signal syscall.Signal) error {
	p := m.running[name+".log"]
	if p == nil {
		return nil
	}
	delete(m.running, name+".log")
	p.Signal(signal)
	return p.Wait()
}

var unitSetting = regexp.MustCompile(`(?m)^(Environment|EnvironmentFile|RuntimeDirectory)=(.*)$`)

// startUnit does what systemd does for a unit such as "paxoskv@1".
func (m *machines) startUnit(id int, unit string) {
	m.t.Helper()
	_, instance, _ := strings.Cut(unit, "@")
	data, err := os.ReadFile("systemd/" + strings.TrimSuffix(unit, instance) + ".service")
	must(m.t, err)
	text, setUp := strings.ReplaceAll(string(data), "%i", instance), "set -af\n" // no globs
	for _, s := range unitSetting.FindAllStringSubmatch(text, -1) {
		setUp += fmt.Sprintf(map[string]string{"Environment": "%s\n", "EnvironmentFile": ". %s\n",
			"RuntimeDirectory": "mkdir -p /run/%s\n"}[s[1]], strings.TrimPrefix(s[2], "-"))
	}
	m.start(id, setUp, command.FindStringSubmatch(text)[1])
}

// eventually waits until done returns true. No program may end meanwhile.
func (m *machines) eventually(what string, done func() bool) {
	m.t.Helper()
	await(m.t, what, func() bool {
		if done() {
			return true
		}
		for name, p := range m.running {
			select {
			case <-p.Done():
				m.t.Fatalf("%s: %s has ended: %v", what, name, p.Wait())
			default:
			}
		}
		return false
	})
}

func (m *machines) says(log, text string) {
	m.t.Helper()
	m.eventually(log+" says "+text, func() bool { return strings.Contains(m.log(log), text) })
}

// status asks the process behind a socket of a machine. The socket is that of machine 1.
func (m *machines) status(id int, socket string) *control.Status {
	s := &control.Status{}
	if control.Ask(m.path(id, forNode(socket, id)), "status", s) != nil {
		return &control.Status{}
	}
	return s
}

// leader returns the node that leads, or 0.
func (m *machines) leader(socket string, ids ...int) int {
	for _, id := range ids {
		if all := m.status(id, socket).Proposers; len(all) > 0 && all[0].Leads {
			return id
		}
	}
	return 0
}

// vote waits until exactly these acceptors vote.
func (m *machines) vote(socket string, ids ...int) {
	m.t.Helper()
	m.eventually(fmt.Sprint("acceptors vote: ", ids), func() bool {
		for _, id := range ids {
			if all := m.status(id, socket).Acceptors; len(all) == 0 || all[0].Why != "" {
				return false
			}
		}
		all := m.status(m.leader(socket, ids...), socket).Proposers
		return len(all) > 0 && all[0].Leads && all[0].Members.AllVote() &&
			voters(all[0].Members) == len(ids)
	})
}

func voters(members *control.MembersStatus) (n int) {
	for _, a := range members.Acceptors {
		if a.Votes {
			n++
		}
	}
	return n
}

func (m *machines) dialStore(id int) (c net.Conn, err error) {
	err = m.lab.Do(fmt.Sprint("m", id), func() error {
		c, err = net.Dial("tcp", "127.0.0.1:6379")
		return err
	})
	return c, err
}

// expect repeats commands at a machine's store until the last one has the reply.
func (m *machines) expect(id int, commands, want string) {
	m.t.Helper()
	m.eventually(fmt.Sprintf("store %d answers %q with %s", id, commands, want), func() bool {
		c, err := m.dialStore(id)
		if err != nil {
			return false
		}
		defer c.Close()
		_ = c.SetDeadline(time.Now().Add(patience))
		_, _ = io.WriteString(c, commands+"\r\n") // then the read fails too
		reply, r := "", bufio.NewReader(c)
		for range strings.Lines(commands) {
			reply, _ = r.ReadString('\n')
		}
		return strings.TrimSpace(reply) == want
	})
}

// manualLines returns the commands below a heading of a page, without their comments.
func manualLines(t *testing.T, page, heading string, want int) []string {
	t.Helper()
	lines, err := manual.Commands(page, heading, want)
	must(t, err)
	return lines
}

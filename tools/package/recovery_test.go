package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/ports"
	"wirepaxos/internal/tier"
)

// store is a site whose three replicas are those of paxoskv. They share one state directory.
type store struct {
	*site
	paxoskv   string // the program that is installed
	options   string // further flags of its next starts
	addresses [4]string
}

func newStore(t *testing.T) *store {
	t.Helper()
	bin := buildPrograms(t)
	s := &store{site: newSite(t, bin+"/wirepaxos"), paxoskv: bin + "/paxoskv"}
	s.sh("mv /var/lib/wirepaxos /var/lib/paxoskv")
	// Small tables, and timers that a busy machine keeps.
	s.sh(`sed -E 's/^(window *=) [0-9]+/\1 4096/; s/^(value_bytes *=) [0-9]+/\1 2097152/; ` +
		`s/^(mtu *=) 0/\1 4096/; s/"1ms"/"30ms"/; s/"50ms"/"300ms"/; s/"10ms"/"50ms"/' ` +
		`/etc/wirepaxos/cluster.toml > /etc/wirepaxos/paxoskv.toml`)
	port, release, err := ports.Reserve()
	must(t, err)
	t.Cleanup(release)
	for id := 1; id <= 3; id++ {
		s.addresses[id] = fmt.Sprint("127.0.0.1:", port+id-1)
	}
	return s
}

// start starts replicas by the command of their unit.
func (s *store) start(ids ...int) {
	s.t.Helper()
	text, err := os.ReadFile("systemd/paxoskv@.service")
	must(s.t, err)
	for _, id := range ids {
		must(s.t, os.MkdirAll(fmt.Sprintf("%s/run/wirepaxos/paxoskv-%d", s.folder, id), 0o755))
		s.launch(fmt.Sprint("paxoskv@", id), strings.NewReplacer("\\\n", " ", "%i", fmt.Sprint(id),
			"/usr/bin/paxoskv", s.paxoskv, "$OPTIONS", "--state-dir /var/lib/paxoskv --listen "+
				s.addresses[id]+" "+s.options).Replace(startLine(text)))
	}
}

// kill ends replicas as a power cut does.
func (s *store) kill(ids ...int) {
	for _, id := range ids {
		name := fmt.Sprint("paxoskv@", id)
		if c := s.running[name]; c != nil {
			c.Kill()
			s.stop(name)
		}
	}
}

// terminate checks that SIGTERM ends all replicas, which stall.
func (s *store) terminate() {
	s.t.Helper()
	for name, c := range s.running {
		s.stop(name)
		if c.ExitCode() != 1 {
			s.t.Fatalf("after SIGTERM %s ends with %v", name, c.Cmd.ProcessState)
		}
	}
}

// send sends a command to a replica on a new connection.
func (s *store) send(id int, line string) net.Conn {
	s.t.Helper()
	c, err := net.Dial("tcp", s.addresses[id])
	must(s.t, err)
	must(s.t, c.SetDeadline(time.Now().Add(patience)))
	_, err = io.WriteString(c, line+"\r\n")
	must(s.t, err)
	return c
}

// ask returns the first line of the reply to a command.
func (s *store) ask(id int, line string) string {
	s.t.Helper()
	c := s.send(id, line)
	defer c.Close()
	reply, _ := bufio.NewReader(c).ReadString('\n') // a closed connection: ""
	return strings.TrimSpace(reply)
}

// expect repeats a command until a replica has a quorum, and checks the reply.
func (s *store) expect(id int, line, want string) {
	s.t.Helper()
	var reply string
	s.eventually(line, func() bool {
		reply = s.ask(id, line)
		return reply != "" && !strings.HasPrefix(reply, "-LOADING") &&
			!strings.HasPrefix(reply, "-CLUSTERDOWN") &&
			!strings.HasPrefix(reply, "-BUSY") // a busy machine replays a script for long
	})
	if reply != want {
		s.t.Fatalf("replica %d answers %s with %q, want %q", id, line, reply, want)
	}
}

// awaitSaved waits until the journals of some replicas have all that they have delivered.
func (s *store) awaitSaved(ids ...int) {
	s.t.Helper()
	for _, id := range ids {
		s.eventually("the journal is written", func() bool {
			all := s.status(fmt.Sprint("paxoskv-", id)).Learners
			return len(all) == 1 && all[0].Log.Saved == all[0].Watermark
		})
	}
}

// awaitFiles waits until each replica has a file that matches a pattern.
func (s *store) awaitFiles(pattern string) {
	s.t.Helper()
	s.eventually("all replicas have "+pattern, func() bool {
		paths, _ := filepath.Glob(s.here("/var/lib/paxoskv/" + pattern))
		return len(paths) == 3
	})
}

// endlessLines is the number of commands below "A command that never ends".
const endlessLines = 6

// Even level 0 limits the steps of a script's own code, so the endless one calls a slow command.
const (
	manyKeys      = `EVAL "for i=1,20000 do redis.call('SET','user:'..i,i) end return 1" 0`
	endlessScript = `EVAL "while #redis.call('KEYS','job:*')==0 do end" 0`
)

// stalledAt finds the instance in the status of a stalled replica.
var stalledAt = regexp.MustCompile(`--before (\d+)`)

// A script wedges a store that is held at level 0, which has no budget for it. After a restart its
// replicas name the instance, end on SIGTERM, and the runbook's steps bring the store back with all
// that came before.
func TestLongCommandThatNeverEnds(t *testing.T) {
	tier.Long(t)
	s := newStore(t)
	s.options = "--hold-level"
	s.start(1, 2, 3)
	s.expect(1, "EXISTS user:1", ":0")
	s.expect(1, manyKeys, ":1")
	filled := s.status("paxoskv-1").Learners[0].Watermark
	// The script is longer than a value, so it goes in parts, in several instances.
	defer s.send(1, endlessScript+" "+strings.Repeat("x", 30000)).Close()
	awaitWedged := func(id int) {
		s.eventually("PING gets BUSY", func() bool { // on a slow machine for the first script too
			var at uint64
			_, err := fmt.Sscanf(s.ask(id, "PING"), "-BUSY a command of instance %d", &at)
			return err == nil && at >= uint64(filled)
		})
	}
	for id := 1; id <= 3; id++ {
		awaitWedged(id)
	}
	s.awaitSaved(1, 2, 3)
	s.kill(1, 2, 3)

	s.options = ""
	s.start(1, 2, 3)
	var instance string
	for id := 1; id <= 3; id++ {
		awaitWedged(id)
		s.at = fmt.Sprint("paxoskv-", id)
		status := s.do(strings.Replace(commands(t, "### WirepaxosApplyStalled")[0], "paxoskv",
			s.paxoskv, 1))
		named := stalledAt.FindStringSubmatch(status)
		if named == nil || id > 1 && named[1] != instance ||
			!strings.Contains(s.log(fmt.Sprint("paxoskv@", id)), "instance "+named[1]+" has") {
			t.Fatalf("replica %d does not name instance %s in its log and status:\n%s", id,
				instance, status)
		}
		instance = named[1]
	}
	lines := manualLines(t, runbookPage, "## A command that never ends", endlessLines)
	for _, line := range slices.Delete(lines, 1, 3) { // those are for a cluster without a file
		switch {
		case strings.HasPrefix(line, "systemctl stop"):
			s.terminate()
		case strings.HasPrefix(line, "systemctl start"):
			s.start(1, 2, 3)
		default:
			told := s.do(strings.ReplaceAll(line, "4711", instance))
			dropped := "the instances " + instance + " to "
			if strings.Contains(line, "--before") && !strings.Contains(told, dropped) {
				t.Errorf("%s does not count what it drops:\n%s", line, told)
			}
		}
	}
	s.expect(2, "SET after 1", "+OK")
	for id := 1; id <= 3; id++ {
		s.expect(id, "DBSIZE", ":20001")
		s.expect(id, "PING", "+PONG")
	}
}

// Two of three replicas are restored from snapshots and run without a client. They write to the log
// all the same. The recovery from all directories needs no choice, and keeps the answered write.
func TestLongRestoredMajority(t *testing.T) {
	tier.Long(t)
	s := newStore(t)
	s.start(1, 2)
	s.expect(1, "SET early 1", "+OK")
	s.start(3)
	// A new cluster soon writes its first checkpoints. If the histories forked before that, a
	// checkpoint might hide a client's value, and the recovery would rightly ask.
	s.awaitFiles("*.checkpoint")
	s.kill(1, 2)
	s.sh("mkdir snapshot && cp --sparse=always /var/lib/paxoskv/*-n[12].* snapshot")
	s.start(1, 2)
	s.expect(3, "SET answered 1", "+OK")
	s.awaitSaved(3)
	s.kill(1, 2, 3)
	s.sh("rm /var/lib/paxoskv/*-n[12].* && mv snapshot/* /var/lib/paxoskv")
	s.start(1, 2)
	s.expect(1, "EXISTS early answered", ":1")
	s.expect(2, "EXISTS early answered", ":1")
	s.awaitSaved(1, 2)
	s.kill(1, 2)

	told := s.do(commands(t, "## Recovery with a cluster file")[0])
	if !strings.Contains(told, "the history of learner 3 goes on") ||
		strings.Contains(told, "nothing that was delivered is missing") {
		t.Errorf("the recovery says:\n%s", told)
	}
	s.sh("mv /var/lib/paxoskv/new.toml /etc/wirepaxos/paxoskv.toml")
	s.start(1, 2, 3)
	for id := 1; id <= 3; id++ {
		s.expect(id, "EXISTS early answered", ":2")
	}
}

// All replicas lose their state records, and set their files aside at the next start. The recovery
// keeps the writes in their checkpoints and those after them.
func TestLongAllRecordsLost(t *testing.T) {
	tier.Long(t)
	s := newStoreWithoutRecords(t)
	s.sh("find /var/lib/paxoskv -type f ! -name '*.lock' | xargs cksum > before")
	s.do(commands(t, "## All state records are lost")[0])
	s.sh("cut -d' ' -f3 before | xargs cksum | diff before -") // no file is gone or changed
	s.resumeWithNewIdentities()
}

// newStoreWithoutRecords returns a stopped store whose keys early and late are only in lost-*.
func newStoreWithoutRecords(t *testing.T) *store {
	s := newStore(t)
	s.start(1, 2, 3)
	s.expect(1, "SET early 1", "+OK")
	s.awaitFiles("*.checkpoint")
	s.kill(1) // the node of --keep misses a write
	s.expect(2, "SET late 1", "+OK")
	s.kill(2, 3)
	s.sh("rm /var/lib/paxoskv/*.state-?")
	s.start(1, 2, 3)
	s.awaitFiles("lost-*.checkpoint.first")
	s.kill(1, 2, 3)
	return s
}

var identityLine = regexp.MustCompile(`(?m)^identity *=.*`)

// resumeWithNewIdentities starts the cluster of new.toml, and checks the keys early and late.
func (s *store) resumeWithNewIdentities() {
	s.t.Helper()
	text := identityLine.ReplaceAllStringFunc(s.sh("cat /var/lib/paxoskv/new.toml"),
		func(string) string {
			return identityLine.FindString(
				s.sh("wirepaxos acceptor init --state-dir /var/lib/paxoskv"))
		})
	must(s.t, os.WriteFile(s.here("/etc/wirepaxos/paxoskv.toml"), []byte(text), 0o644))
	s.start(1, 2, 3)
	for id := 1; id <= 3; id++ {
		s.expect(id, "EXISTS early late", ":2")
	}
}

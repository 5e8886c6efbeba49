package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/bench/netlab"
	"wirepaxos/internal/tier"
)

const runbookPage = "../../docs/RUNBOOK.md"

func (m *machines) killStores(ids ...int) {
	for _, id := range ids {
		_ = m.end(fmt.Sprint("paxoskv@", id), syscall.SIGKILL)
	}
}

// A store outlasts a lost disk. Then it loses power, and one machine does not return.
func TestLongLostDiskAndDoubtfulWrite(t *testing.T) {
	tier.Long(t)
	start := manualLines(t, runbookPage, "## A lost disk", 1)[0]
	trust := manualLines(t, runbookPage, "## A doubtful last write", 1)[0]
	m := newMachines(t, "doubt", 3, netlab.HostSpec{})
	t.Parallel()
	auth := m.installStore()
	m.expect(1, auth+"SET k four", "+OK")

	m.killStores(1)
	m.sh(1, "rm -r /var/lib/paxoskv")
	m.do(1, start)
	m.shows(1, "paxoskv admin status", "^well: ")
	m.killStores(3) // commands need the vote of node 1 now
	m.expect(1, auth+"SET other 1", "+OK")
	m.expect(1, auth+"STRLEN k", ":4")
	m.do(3, start)
	m.vote(storeSocket, 1, 2, 3)
	m.expect(3, auth+"SET last 1", "+OK")

	// A damaged end record leaves a node in doubt, as a torn write does.
	m.killStores(1, 2, 3)
	for id := 1; id <= 2; id++ {
		m.sh(id, "printf 'torn end' | dd conv=notrunc of=$(ls /var/lib/paxoskv/*.end)")
		m.do(id, start)
	}
	for id := 1; id <= 2; id++ {
		m.shows(id, "paxoskv admin status", fmt.Sprintf(`(?s)^down: .*\n%d [^\n]* doubtful`, id))
	}
	for id := 1; id <= 2; id++ {
		m.sh(id, trust)
	}
	m.expect(1, auth+"SET after 1", "+OK")
	m.expect(2, auth+"EXISTS k other last after", ":4")
}

// Faults of memory leave each replica with another value. The operator saves all, and keeps one.
func TestLongReplicasDiffer(t *testing.T) {
	tier.Long(t)
	lines := manualLines(t, runbookPage, "### WirepaxosReplicasDiffer", 2)
	m := newMachines(t, "differ", 3, netlab.HostSpec{})
	t.Parallel()
	auth := m.installStore()
	const same = `replicas \[1 2 3\] have the same state`
	// No command has the whole value, so the logs stay intact.
	value := func(id int) string { return fmt.Sprint("the-value-of-replica-", id) }
	m.expect(1, auth+"SET k "+value(1)[:10]+"\r\nAPPEND k "+value(1)[10:], ":22")
	m.shows(1, "paxoskv admin verify", same)
	for id := 2; id <= 3; id++ {
		overwrite(t, m.running[fmt.Sprintf("paxoskv@%d.log", id)].PID, value(1), value(id))
	}
	m.shows(1, "paxoskv admin verify", "none has a majority")
	for id := 1; id <= 3; id++ {
		m.shows(id, "paxoskv admin status", "none has a majority")
		m.sh(id, lines[0])
		m.sh(id, "grep -q "+value(id)+" *.rdb")
	}
	out, err := m.try(1, lines[1])
	if exitStatus(err) != 1 {
		t.Errorf("%s: %v, want exit status 1", lines[1], err)
	}
	m.printed(out, `replicas \[1 3\] differed from \[2\]`)
	for id := 1; id <= 3; id++ {
		m.expect(id, auth+`EVAL "return {ok=redis.call('GET','k')}" 0`, "+"+value(2))
	}
	m.shows(1, "paxoskv admin verify", same)
}

// overwrite replaces a text in the Go heap of a process that the test has started.
func overwrite(t *testing.T, pid int, before, after string) {
	t.Helper()
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", pid), os.O_RDWR, 0)
	if errors.Is(err, os.ErrPermission) {
		t.Skipf("no process may trace another here: %v", err)
	}
	must(t, err)
	defer memory.Close()
	mappings, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	must(t, err)
	for line := range strings.Lines(string(mappings)) {
		var start, end int64
		_, err := fmt.Sscanf(line, "%x-%x rw-p", &start, &end)
		if err != nil || end-start > 64<<20 {
			continue // the heap of a small store is smaller than its buffers
		}
		content := make([]byte, end-start)
		_, _ = memory.ReadAt(content, start) // it may have been unmapped
		for _, at := range regexp.MustCompile(before).FindAllIndex(content, -1) {
			_, err := memory.WriteAt([]byte(after), start+int64(at[0]))
			must(t, err)
		}
	}
}

// A script wedges a store without a cluster file. Level 0 has no budget that would end the script.
func TestLongCommandThatNeverEndsWithPeers(t *testing.T) {
	tier.Long(t)
	lines := manualLines(t, runbookPage, "## A command that never ends", endlessLines)
	m := newMachines(t, "wedge", 3, netlab.HostSpec{})
	t.Parallel()
	auth := m.installStore("PAXOSKV_HOLD_LEVEL=true")
	m.expect(1, auth+manyKeys, ":1")
	for id := 2; id <= 3; id++ { // no replica is still busy with that script
		m.expect(id, auth+"DBSIZE", ":20000")
	}
	client, err := m.dialStore(1)
	must(t, err)
	_, err = fmt.Fprint(client, auth+endlessScript+"\r\n")
	must(t, err)
	var instance string
	for id := 1; id <= 3; id++ {
		instance = stalledAt.FindStringSubmatch(
			m.shows(id, "paxoskv admin status", stalledAt.String()))[1]
	}
	client.Close()
	for id := 1; id <= 3; id++ {
		unit := strings.TrimPrefix(forNode(lines[0], id), "systemctl stop ")
		if err := m.end(unit, syscall.SIGTERM); exitStatus(err) != 1 {
			t.Errorf("%s ends with %v, want exit status 1", unit, err)
		}
	}
	recovery := strings.Replace(lines[1], "4711", instance, 1)
	for id := 2; id <= 3; id++ {
		recovery += " --state " + m.path(id, "var/lib/paxoskv")
	}
	m.do(1, recovery)
	for id := 1; id <= 3; id++ {
		m.do(id, lines[2])
	}
	for id := 1; id <= 3; id++ {
		m.expect(id, auth+"SET after 1", "+OK")
		m.expect(id, auth+"DBSIZE", ":20001")
	}
}

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"wirepaxos/internal/redistest"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
)

// manual runs the lines of a page in a folder, with the test's servers in the place of the page's.
type manual struct {
	t      *testing.T
	folder string
	here   *strings.Replacer
	store  string
	peer   string // its address for other replicas
}

// lines returns the commands below a heading, up to the next one.
func (m *manual) lines(page, heading string, want int) (lines []string) {
	m.t.Helper()
	_, section, _ := strings.Cut(string(read(m.t, page)), heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "    ") {
			lines = append(lines, m.here.Replace(strings.TrimSpace(line)))
		}
	}
	if len(lines) != want {
		m.t.Fatalf("%s has %d commands below %q, and this test knows %d", page, len(lines), heading,
			want)
	}
	return lines
}

var places = regexp.MustCompile(`\d+\.\d+\.\d+\.\d+:\d+| /[a-z]+/[^ ']*`)

// start starts a line. One that would reach beyond the test is not run.
func (m *manual) start(line string) *moving {
	m.t.Helper()
	for _, place := range places.FindAllString(line, -1) {
		place = strings.TrimSpace(place)
		if !strings.HasPrefix(place, m.folder) &&
			place != "/dev/null" && place != m.store && place != m.peer &&
			!strings.Contains(line, "redis://"+place) {
			m.t.Fatalf("%s: %s is not the test's", line, place)
		}
	}
	if rest, ok := strings.CutPrefix(line, "paxoskv "); ok {
		if !strings.Contains(line, m.store) {
			m.t.Fatalf("%s names no store", line)
		}
		line = `exec "$0" ` + rest
	}
	program, err := os.Executable()
	must(m.t, err)
	c := exec.Command("sh", "-c", line, program)
	c.Dir, c.Env = m.folder, append(command().Env, "LC_ALL=C")
	return startMoving(m.t, c)
}

// follow runs a line that imports from a server, as the page says.
func (m *manual) follow(line string, source *redistest.Server) {
	m.t.Helper()
	if !strings.Contains(line, "redis://"+source.Address) {
		m.t.Fatalf("%s names another source", line)
	}
	running := m.start(line)
	running.awaitInStep()
	source.Must("INCR last")
	running.signal(os.Interrupt)
	running.succeeds("switch the clients over")
}

func TestReadmeMoves(t *testing.T) {
	tier.System(t)
	address, _ := startAlone(t)
	source := redistest.Start(t, "--appendonly", "yes")
	source.Must("HSET h f 1", "XADD s 1-1 f v", "SET a 1 EX 90000")
	m := &manual{t, source.Dir, strings.NewReplacer("127.0.0.1:7001", address), address, ""}
	source.Save()
	want, store := source.Describe(), redistest.Dial(t, address)
	for _, line := range m.lines("../../docs/store-reference.md", "## Import and export", 2) {
		m.start(line).succeeds("done: ")
		store.Has(want)
	}
}

func TestRunbookMoves(t *testing.T) {
	tier.System(t)
	const page = "../../docs/store.md"
	secret := writeFile(t, "paxoskv.password", "new\n")
	folder := filepath.Dir(secret)
	must(t, os.WriteFile(folder+"/redis.password", []byte("old\n"), 0o600))
	source := redistest.Start(t)
	source.Must("HSET h f 1", "SET a 1 EX 90000", "CONFIG SET requirepass old")
	newStore := func() *manual {
		address, _ := startAlone(t, "--password-file", secret)
		return &manual{t, folder, strings.NewReplacer("10.0.0.9:6379", source.Address, "10.0.0.1:6379",
			address, "/etc/wirepaxos", folder, "/etc/cron.d", folder, "/var/backups", folder+"/backups"),
			address, ""}
	}
	m := newStore()
	m.follow(m.lines(page, "### Moving in", 1)[0], source)
	for _, line := range m.lines(page, "### A backup every night", 2) {
		m.start(line).succeeds()
	}
	_, job, _ := strings.Cut(strings.TrimSpace(string(read(t, folder+"/paxoskv"))), " root ")
	if strings.Count(job, "%") != strings.Count(job, `\%`) {
		t.Errorf("cron would end %s at a %%", job)
	}
	night := m.start(strings.ReplaceAll(job, `\%`, "%")).succeeds()
	if night.Stdout.String() != "" {
		t.Errorf("cron would mail %s", night.Stdout.String())
	}
	files, _ := filepath.Glob(folder + "/backups/paxoskv/[MTWFS][a-z][a-z].aof")
	if len(files) != 1 {
		t.Fatalf("the backups are %q", files)
	}
	must(t, os.Rename(files[0], folder+"/backups/paxoskv/Mon.aof"))
	m = newStore()
	m.start(m.lines("../../docs/RUNBOOK.md", "## Restoring a backup", 1)[0]).succeeds("done: ")
	for _, line := range m.lines(page, "### Moving out", 2) {
		m.start(line).succeeds("done: ")
	}
	redistest.Load(t, folder+"/dump.rdb").Has(source.Describe())
	must(t, os.Remove(folder+"/dump.rdb"))
	redistest.Start(t, "--dir", folder, "--appendonly", "yes").Has(source.Describe())
}

// foundStore returns a store of three, and a function that repeats a command until it has a reply.
func foundStore(t *testing.T) (s *soak, do func(m *machine, command, want string)) {
	s = newSoak(t, drawSeed(), 3, "")
	s.found(setup{})
	return s, func(m *machine, command, want string) {
		s.through(m, "answers "+command, func(c *session) bool {
			reply, _ := c.do(command)
			return strings.Contains(reply, want)
		})
	}
}

// A store is backed up, and a machine that never was a member gets its keys.
func TestLongOperationsBacksUp(t *testing.T) {
	tier.Long(t)
	folder, tool := t.TempDir(), systemtest.Program(t, "cmd/wirepaxos")
	s, do := foundStore(t)
	do(s.voters[0], "SET k before", "OK")

	spare := s.machines[3]
	m := &manual{t: t, folder: folder, store: spare.address, peer: spare.peer,
		here: strings.NewReplacer("/var/backups", folder, "/var/lib", folder,
			"10.0.1.1,10.0.1.2,10.0.1.3", spare.peer)}
	t.Setenv("PATH", filepath.Dir(tool)+":"+os.Getenv("PATH"))
	must(t, os.Symlink(s.voters[1].control, folder+"/control"))
	lines := m.lines("../../docs/operations.md", "## Backing up", 3)
	m.start(lines[0] + " " + folder + "/control").succeeds("backup of cluster")
	if info, err := os.Stat(folder + "/cluster.backup"); err != nil || info.Mode() != 0o600 {
		t.Errorf("the file is %v, %v", info, err)
	}
	m.start(lines[1]).succeeds("intact")
	m.start(lines[2]).succeeds("Next:")
	restored := m.start(fmt.Sprintf("paxoskv serve --peers %s --state-dir %s/restored --listen %s",
		spare.peer, folder, spare.address))
	do(spare, "GET k", "before")
	do(spare, "SET k after", "OK")
	restored.signal(os.Interrupt)
	restored.succeeds()
}

// The copy has the data of the backup, and the cluster goes on without hearing of it.
func TestLongRunbookTriesBackup(t *testing.T) {
	tier.Long(t)
	folder, tool := t.TempDir(), systemtest.Program(t, "cmd/wirepaxos")
	s, do := foundStore(t)
	do(s.voters[1], "SET k before", "OK")
	s.backUp(s.voters[1], folder+"/backup")
	do(s.voters[1], "SET k after", "OK")

	spare := s.machines[3]
	m := &manual{t: t, folder: folder, store: spare.address, peer: spare.peer,
		here: strings.NewReplacer("/var/backups/paxoskv-state", folder+"/backup",
			"/var/tmp", folder, "127.0.0.1:7001", spare.address, "127.0.0.1:7571", spare.peer)}
	t.Setenv("PATH", filepath.Dir(tool)+":"+os.Getenv("PATH"))
	lines := m.lines("../../docs/RUNBOOK.md", "## Trying out a backup", 5)
	m.start(lines[0]).succeeds()
	m.start(lines[1]).succeeds("Next: start node 2", "Change nothing")
	drill := m.start(lines[2])
	do(spare, "GET k", "before")
	m.start(lines[3]).succeeds("done: ")
	do(spare, "SET k drill", "OK")

	s.wipe(s.voters[0])
	s.heal()
	for _, v := range s.voters {
		do(v, "GET k", "after")
		status, err := v.status()
		if err != nil || strings.Contains(fmt.Sprint(status.Trouble), "recovered copy") {
			t.Errorf("node %v says %q, %v", v, status.Trouble, err)
		}
	}
	drill.signal(os.Interrupt)
	drill.succeeds()
	m.start(lines[4]).succeeds()
}

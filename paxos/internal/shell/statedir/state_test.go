package statedir

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

func open(t *testing.T, dir string, cluster uint64, group, node uint16) *State {
	t.Helper()
	s, err := OpenState(dir, cluster, group, node)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// begin does what an acceptor does with its marker when it starts.
func begin(s *State) (existed bool, err error) {
	if existed, err = s.Marked(); err != nil || existed {
		return existed, err
	}
	return false, s.Mark()
}

func TestReserveRounds(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, 7, 1, 3)
	reserve := func(atLeast, n, wantFirst, wantLimit uint64) {
		t.Helper()
		first, limit, err := s.ReserveRounds(atLeast, n)
		if err != nil || first != wantFirst || limit != wantLimit {
			t.Errorf("ReserveRounds(%d, %d) = %d, %d, %v, want %d, %d", atLeast, n, first, limit,
				err, wantFirst, wantLimit)
		}
	}
	reserve(0, 10, 1, 11)
	reserve(0, 10, 11, 21)
	reserve(100, 5, 100, 105)
	reserve(50, 5, 105, 110)
	s.Close()
	if _, _, err := s.ReserveRounds(0, 1); err == nil {
		t.Error("a closed state gave out rounds")
	}
	s = open(t, dir, 7, 1, 3)
	reserve(0, 1, 110, 111)
	reserve(0, MaxRound-111, 111, MaxRound)
	for _, ask := range [][2]uint64{{0, 1}, {0, 0}, {0, MaxRound + 1}, {1 << 63, 1 << 63},
		{^uint64(0), ^uint64(0)}} {
		if first, limit, err := s.ReserveRounds(ask[0], ask[1]); err == nil {
			t.Errorf("ReserveRounds(%d, %d) = %d, %d", ask[0], ask[1], first, limit)
		}
	}
}

func TestMark(t *testing.T) {
	dir := t.TempDir()
	mark := func(cluster uint64, group, node uint16, want bool) {
		t.Helper()
		s := open(t, dir, cluster, group, node)
		defer s.Close()
		if existed, err := begin(s); err != nil || existed != want {
			t.Errorf("Mark of %x %d %d = %v, %v, want %v", cluster, group, node, existed, err, want)
		}
	}
	mark(7, 1, 3, false)
	mark(7, 1, 3, true)
	mark(8, 1, 3, false) // another cluster's marker does not count
	mark(7, 2, 3, false)
	mark(7, 1, 4, false)
	mark(7, 1, 3, true)
}

// TestLeftovers: temporary files that a crash left are ignored.
func TestLeftovers(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, 7, 1, 3)
	for _, ending := range []string{"rounds", "marker"} {
		if err := os.WriteFile(s.path(ending)+".new", []byte(strings.Repeat("half", 500)),
			0o600); err != nil {
			t.Fatal(err)
		}
	}
	if existed, err := begin(s); existed || err != nil {
		t.Errorf("Mark = %v, %v", existed, err)
	}
	if first, _, err := s.ReserveRounds(0, 1); first != 1 || err != nil {
		t.Errorf("ReserveRounds = %d, %v", first, err)
	}
	s.Close()
	names, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(names) != 3 {
		t.Errorf("left in the directory: %v, %v", names, err)
	}
	if existed, err := begin(open(t, dir, 7, 1, 3)); !existed || err != nil {
		t.Errorf("Mark after a restart = %v, %v", existed, err)
	}
}

// TestNotOurs: another node's file, a broken link, a directory or a pipe is an error, not a first
// start.
func TestNotOurs(t *testing.T) {
	for name, put := range map[string]func(path string) error{
		"other node": func(path string) error {
			return os.Link(strings.Replace(path, "-n3.", "-n4.", 1), path)
		},
		"empty": func(path string) error { return os.WriteFile(path, nil, 0o600) },
		"too long": func(path string) error {
			return os.WriteFile(path, make([]byte, 1<<20), 0o600)
		},
		"link nowhere": func(path string) error { return os.Symlink("nowhere", path) },
		"directory":    func(path string) error { return os.Mkdir(path, 0o700) },
		"pipe":         func(path string) error { return unix.Mkfifo(path, 0o600) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			other := open(t, dir, 7, 1, 4)
			begin(other)
			other.ReserveRounds(0, 1)
			s := open(t, dir, 7, 1, 3)
			for _, ending := range []string{"rounds", "marker"} {
				if err := put(s.path(ending)); err != nil {
					t.Fatal(err)
				}
			}
			if existed, err := begin(s); err == nil ||
				!strings.Contains(err.Error(), "must not vote") {
				t.Errorf("Mark = %v, %v", existed, err)
			}
			if _, err := begin(s); name == "pipe" &&
				!strings.Contains(err.Error(), "it is not a regular file") {
				// reading it would wait for as long as someone has it open
				t.Errorf("Mark = %v", err)
			}
			if first, _, err := s.ReserveRounds(0, 1); err == nil ||
				!strings.Contains(err.Error(), "must not lead") {
				t.Errorf("ReserveRounds = %d, %v", first, err)
			}
		})
	}
}

func TestOpenStateErrors(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(filepath.Join(dir, "unmounted"), link); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		dir     string
		cluster uint64
		want    string
	}{
		{link, 7, "symbolic link in its path leads nowhere"},
		{filepath.Join(link, "below"), 7, "symbolic link in its path leads nowhere"},
		{file, 7, "not a directory: name one"},
		{filepath.Join(file, "below"), 7, "not a directory: name one"},
		{"", 7, "is missing: name one"},
		{dir, 0, "must not be 0"},
	} {
		if s, err := OpenState(c.dir, c.cluster, 1, 3); s != nil || err == nil ||
			!strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v, want %q", c.dir, err, c.want)
		}
	}
	if names, _ := os.ReadDir(dir); len(names) != 1 {
		t.Errorf("something was left behind: %v", names)
	}
}

func TestReadOnlyDirectory(t *testing.T) {
	if os.Getuid() == 0 {
		dir := "/proc/self/fdinfo" // a directory in which nobody can make a file
		if _, err := OpenState(dir, 7, 1, 3); err == nil ||
			!strings.Contains(err.Error(), "state directory "+dir) {
			t.Errorf("%s: %v", dir, err)
		}
		return
	}
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o500); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenState(dir, 7, 1, 3); !errors.Is(err, unix.EACCES) ||
		!strings.Contains(err.Error(), "let this user read and write it") {
		t.Errorf("%v", err)
	}
}

func TestVolatile(t *testing.T) {
	var st unix.Statfs_t
	if err := unix.Statfs("/dev/shm", &st); err != nil || st.Type != unix.TMPFS_MAGIC {
		t.Skip("needs /dev/shm to be a tmpfs")
	}
	dir, err := os.MkdirTemp("/dev/shm", "wirepaxos-test-")
	if err != nil {
		t.Skipf("needs a writable /dev/shm: %v", err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if !open(t, dir, 7, 1, 3).Volatile() {
		t.Error("a tmpfs is not called volatile")
	}
}

// lockedEnv names a directory in which the test binary holds a lock until its standard input ends.
const lockedEnv = "WIREPAXOS_TEST_HOLD_LOCK"

func TestMain(m *testing.M) {
	if dir := os.Getenv(lockedEnv); dir != "" {
		if _, err := OpenState(dir, 7, 1, 3); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		fmt.Println("held")
		bufio.NewReader(os.Stdin).ReadByte()
		os.Exit(0)
	}
	os.Exit(m.Run())
}

func TestLock(t *testing.T) {
	tier.System(t)
	dir := t.TempDir()
	cmd := systemtest.Self(lockedEnv + "=" + dir)
	if _, err := cmd.StdinPipe(); err != nil { // the child ends with its input
		t.Fatal(err)
	}
	child := systemtest.Start(t, cmd)
	if line, _ := child.Line(); line != "held" {
		t.Fatalf("child: %q", line)
	}
	want := fmt.Sprintf("node 3: is run by pid %d already: end that one first", cmd.Process.Pid)
	if _, err := OpenState(dir, 7, 1, 3); err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("beside another process: %v, want %q", err, want)
	}
	open(t, dir, 7, 1, 4) // another node is free
	child.Kill()
	s := open(t, dir, 7, 1, 3)
	if _, err := OpenState(dir, 7, 1, 3); err == nil ||
		!strings.Contains(err.Error(), fmt.Sprintf("pid %d ", os.Getpid())) {
		t.Errorf("twice in this process: %v", err)
	}
	s.Close()
	s.Close()
	open(t, dir, 7, 1, 3)
}

// The number of a start is above all earlier ones of the same process, and not below the least.
func TestCountStart(t *testing.T) {
	dir := t.TempDir()
	a, b := open(t, dir, 7, 1, 3), open(t, dir, 7, 1, 4)
	for _, c := range []struct {
		nodes         []*State
		atLeast, want uint64
	}{{[]*State{a}, 0, 1}, {[]*State{a}, 0, 2}, {[]*State{b, a}, 0, 3}, {[]*State{b}, 9, 9},
		{[]*State{a, b}, 5, 10}, {[]*State{a}, 10, 11}} {
		if got, err := CountStart(c.nodes, c.atLeast); got != c.want || err != nil {
			t.Errorf("start %d: number %d, %v", c.want, got, err)
		}
	}
}

// Ticks follow the clock and never go back. Release 0.2.0, which counts whole seconds, may run in
// between.
func TestCountStartTicks(t *testing.T) {
	dir := t.TempDir()
	a, b := open(t, dir, 7, 1, 3), open(t, dir, 7, 1, 4)
	for _, c := range []struct {
		what          string
		count         func([]*State, uint64) (uint64, error)
		nodes         []*State
		atLeast, want uint64
	}{
		{"first", CountStartTicks, []*State{a}, 0x510, 0x510},
		{"in the same second", CountStartTicks, []*State{a}, 0x520, 0x520},
		{"clock set back", CountStartTicks, []*State{a}, 0x518, 0x521},
		{"with a new node", CountStartTicks, []*State{a, b}, 0, 0x522},
		{"that node alone", CountStartTicks, []*State{b}, 0, 0x523},
		{"downgraded", CountStart, []*State{a}, 5, 6},
		{"upgraded", CountStartTicks, []*State{a}, 0x630, 0x700},
	} {
		if got, err := c.count(c.nodes, c.atLeast); got != c.want || err != nil {
			t.Errorf("%s: number %#x, %v; want %#x", c.what, got, err, c.want)
		}
	}
}

// A learner that starts again with the same settings writes nothing: its disk may be full.
func TestMarkSessionsOnce(t *testing.T) {
	s := open(t, t.TempDir(), 7, 1, 3)
	f := &cluster.File{Sessions: 16, Window: 64}
	mark := func() os.FileInfo {
		if err := s.MarkSessions(f); err != nil {
			t.Fatal(err)
		}
		if same, err := s.SameSessions(f); !same || err != nil {
			t.Fatalf("the same settings: %t, %v", same, err)
		}
		info, err := os.Stat(s.path("sessions"))
		if err != nil {
			t.Fatal(err)
		}
		return info
	}
	first := mark()
	if !os.SameFile(first, mark()) {
		t.Error("the mark was written again")
	}
	if f.Sessions++; os.SameFile(first, mark()) {
		t.Error("other settings were not marked")
	}
}

package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos/cluster"
)

// atTerminal runs the program on a pseudo-terminal, and returns what stays on the screen.
func atTerminal(t *testing.T, args ...string) string {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("needs a pseudo-terminal: %v", err)
	}
	defer screen.Close()
	_ = unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0) // else the next call fails
	fd, _, errno := unix.Syscall(unix.SYS_IOCTL, screen.Fd(), unix.TIOCGPTPEER,
		unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC)
	if errno != 0 {
		t.Skipf("needs a pseudo-terminal: %v", errno)
	}
	p, tty := newProgram(t, args...), os.NewFile(fd, "tty")
	p.cmd.Stdout, p.cmd.Env = tty, append(p.cmd.Env, "TERM=xterm")
	p.start()
	tty.Close()
	text, _ := io.ReadAll(screen) // ends with EIO
	if status := p.status(); status != 0 {
		t.Fatalf("exit %d:\n%s%s", status, text, p.stderr.String())
	}
	return regexp.MustCompile(".*"+regexp.QuoteMeta(eraseLine)).ReplaceAllString(string(text), "")
}

func TestTerminalGetsASummary(t *testing.T) {
	notShort(t)
	t.Parallel()
	f, dir := cluster.New(), shortDir(t)
	n, file := cluster.NewNode(1, cluster.Replica|cluster.Client), filepath.Join(dir, "c.toml")
	var err error
	n.Identity, err = cluster.DrawIdentity(dir)
	f.Transport, f.Nodes = cluster.TransportMem, []cluster.Node{n}
	if err != nil || os.WriteFile(file, f.Encode(), 0o644) != nil {
		t.Fatal("cannot write the cluster's files:", err)
	}
	summary := regexp.MustCompile(`(?s)\nrate .*\nlatency +p50 .*#.*\ncheck `)
	for _, command := range []string{"demo",
		fmt.Sprintf("client --id 1 --rate 1000 --config %s --state-dir %s", file, dir)} {
		out := atTerminal(t, strings.Fields(command+" --warmup 100ms --duration 1200ms")...)
		t.Log(out)
		if strings.Count(out, "\n") > 25 || !summary.MatchString(out) ||
			strings.Contains(out, "retries") {
			t.Errorf("%s: want a summary in 25 lines, and the progress erased", command)
		}
	}
	out := atTerminal(t, "demo", "--verbose", "--warmup", "100ms", "--duration", "100ms")
	if !strings.Contains(out, "coordinated omission") {
		t.Errorf("--verbose has no full report:\n%s", out)
	}
}

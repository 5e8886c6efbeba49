package main

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/cmd/internal/sockets"
	"wirepaxos/internal/ports"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
)

// openTerminal returns the two ends of a pseudo-terminal.
func openTerminal(t *testing.T) (screen, tty *os.File) {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("needs a pseudo-terminal: %v", err)
	}
	t.Cleanup(func() { screen.Close() })
	_ = unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0) // else the next call fails
	fd, _, errno := unix.Syscall(unix.SYS_IOCTL, screen.Fd(), unix.TIOCGPTPEER,
		unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC)
	if errno != 0 {
		t.Skipf("needs a pseudo-terminal: %v", errno)
	}
	return screen, os.NewFile(fd, "tty")
}

// atTerminal runs the program on a pseudo-terminal, and returns what stays on the screen.
func atTerminal(t *testing.T, args ...string) string {
	t.Helper()
	screen, tty := openTerminal(t)
	p := newProgram(t, args...)
	p.Cmd.Stdout, p.Cmd.Env = tty, append(p.Cmd.Env, "TERM=xterm")
	p.Start()
	tty.Close()
	text, _ := io.ReadAll(screen) // ends with EIO
	if status := p.status(); status != 0 {
		t.Fatalf("exit %d:\n%s%s", status, text, p.Stderr.String())
	}
	return regexp.MustCompile(".*"+regexp.QuoteMeta(eraseLine)).ReplaceAllString(string(text), "")
}

// top finds a replica without --control, follows the size of its terminal, and restores it on q.
func TestLongTopInATerminal(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir := shortDir(t)
	port, release, err := ports.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	screen, tty := openTerminal(t)
	defer tty.Close()
	replica := newProgram(t, "replica", "--peers", fmt.Sprint("127.0.0.1:", port+10_000),
		"--state-dir", dir, "--bootstrap")
	top := newProgram(t, "top")
	replica.Cmd.Env = append(replica.Cmd.Env, sockets.Variable+"="+dir)
	top.Cmd.Env = append(top.Cmd.Env, sockets.Variable+"="+dir, "TERM=xterm")
	top.Cmd.Stdin, top.Cmd.Stdout = tty, tty
	top.Cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	replica.Start()
	replica.shows("port: ")
	before, _ := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS)
	top.Start()
	var drawn systemtest.Output
	go io.Copy(&drawn, screen)
	for rows, last := range map[uint16]string{5: "left out: ", 24: "q quits"} {
		_ = unix.IoctlSetWinsize(int(tty.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: rows, Col: 80})
		eventually(t, fmt.Sprint("a frame of ", rows, " rows"), func() bool {
			text := drawn.String()
			text = text[strings.LastIndex(text, "\x1b[H")+1:]
			return strings.Count(text, "\n") == int(rows)-1 && strings.Contains(text, last) &&
				strings.Contains(text, "node 1 leads")
		})
	}
	screen.WriteString("q")
	if status := top.status(); status != 0 {
		t.Errorf("exit %d: %s", status, top.Stderr.String())
	}
	eventually(t, "the old screen",
		func() bool { return strings.HasSuffix(drawn.String(), "\x1b[?1049l") })
	if after, _ := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS); *after != *before {
		t.Errorf("the terminal's modes were %+v, and are %+v", before, after)
	}
}

func TestEveryCommandHasAGroup(t *testing.T) {
	tier.System(t)
	for _, c := range newRoot().Commands() {
		if c.IsAvailableCommand() && c.GroupID == "" {
			t.Errorf("%s is in no group of the help", c.Name())
		}
	}
}

package main

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/tier"
)

// beginUnread starts a server, reads its address, and closes the pipe of its output.
func beginUnread(t *testing.T, args ...string) (p *program, address string) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	p = newProgram(t, append(args, "--listen", "127.0.0.1:0")...)
	p.Cmd.Stdout, p.Cmd.Stderr = w, w
	p.Start()
	w.Close()
	line, err := bufio.NewReader(r).ReadString('\n')
	_, port, found := strings.Cut(strings.TrimSuffix(line, "/metrics\n"), "127.0.0.1:")
	if !found {
		t.Fatalf("%v says %q: %v", args, line, err)
	}
	return p, "127.0.0.1:" + strings.TrimSpace(port)
}

// firstLine sends a request on a new connection, which stays open, and returns the reply's start.
func firstLine(t *testing.T, address, request string) string {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(testBound))
	fmt.Fprint(c, request)
	line, _ := bufio.NewReader(c).ReadString('\n')
	return strings.TrimSpace(line)
}

// The exporter and the relay outlast their log's reader, SIGHUP and leaked connections.
func TestLongServersOutlastTheirSurroundings(t *testing.T) {
	tier.Long(t)
	const files = 64
	replica, ring, _ := beginRing(t) // not in parallel: TestRing has the same ring
	defer func() {
		replica.signal(syscall.SIGTERM) // it removes the ring
		replica.status()
	}()
	for _, c := range []struct {
		args                 []string
		request, first, last string
	}{
		{[]string{"metrics", shortDir(t) + "/none"}, // its first scrape logs a warning
			"GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n", "HTTP/1.1 200 OK", "HTTP/1.1 200 OK"},
		{[]string{"relay", "--ring", ring}, "PING\r\n", "+PONG",
			"-ERR max number of clients reached"},
	} {
		p, address := beginUnread(t, c.args...)
		limit := unix.Rlimit{Cur: files, Max: files}
		if err := unix.Prlimit(p.Cmd.Process.Pid, unix.RLIMIT_NOFILE, &limit, nil); err != nil {
			t.Fatal(err)
		}
		p.signal(syscall.SIGHUP)
		replies := map[string]int{}
		for range 2 * files {
			replies[firstLine(t, address, c.request)]++
		}
		open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.Cmd.Process.Pid))
		if replies[c.first] == 0 || replies[c.last] == 0 || len(open) > files*3/4 || err != nil {
			t.Errorf("%s has %d descriptors (%v), and replies %v", c.args[0], len(open), err,
				replies)
		}
		p.signal(syscall.SIGTERM)
		if status := p.status(); status != 0 {
			t.Errorf("%s ends with status %d", c.args[0], status)
		}
	}
}

// Package redistest serves only tests that compare with a real Redis: it starts one (server.go),
// fills it with keys of every type and form (fill.go), and describes the keys of any server by
// ordinary commands (describe.go). The Redis is the redis-server in PATH.
package redistest

import (
	"bufio"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/resp"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/systemtest"
)

// Server is a Redis that ends with the test.
type Server struct {
	*Client
	Dir     string // of its files
	Address string // on the loopback
	Socket  string

	process *systemtest.Process
}

// Start starts a Redis that saves nothing by itself. It skips the test if there is none. A flag
// "PORT" stands for a port that is free.
func Start(t testing.TB, flags ...string) *Server {
	t.Helper()
	program, err := exec.LookPath("redis-server")
	if err != nil {
		t.Skip("needs redis-server (on Debian: apt-get install redis-server)")
	}
	s := &Server{}
	s.Dir, err = os.MkdirTemp("", "redistest-")
	if err != nil { // short enough for a socket
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(s.Dir) })
	s.Socket = filepath.Join(s.Dir, "socket")
	for range 10 { // another process may take the port first
		port := freePort(t)
		s.Address = "127.0.0.1:" + port
		c := exec.Command(program, append([]string{"--bind", "127.0.0.1", "--port", port,
			"--unixsocket", s.Socket, "--dir", s.Dir, "--save", "", "--repl-diskless-sync-delay", "0"},
			flags...)...)
		if i := slices.Index(c.Args, "PORT"); i >= 0 {
			c.Args[i] = freePort(t)
		}
		if s.launch(t, c) {
			return s
		}
	}
	t.Fatalf("redis-server does not start:\n%s", &s.process.Stdout)
	return nil
}

func freePort(t testing.TB) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return port
}

// launch reports whether the server has come up and loaded its data.
func (s *Server) launch(t testing.TB, c *exec.Cmd) bool {
	s.process = systemtest.Start(t, c)
	stalltest.Await(t, "redis-server is up", func() bool {
		if n, err := net.Dial("unix", s.Socket); err == nil {
			s.Client = newClient(t, n)
			_, _ = n.Write(resp.Append(nil, "DBSIZE"))
			if line, err := s.in.Line(); err == nil && !strings.HasPrefix(line, "-LOADING") {
				return true
			}
			n.Close()
		}
		return s.process.Ended()
	})
	return !s.process.Ended()
}

// Load starts a Redis from an RDB file.
func Load(t testing.TB, path string) *Server {
	t.Helper()
	return Start(t, "--dir", filepath.Dir(path), "--dbfilename", filepath.Base(path),
		"--sanitize-dump-payload", "yes")
}

// Save returns the path of an RDB file with the server's keys.
func (s *Server) Save() string {
	s.Must("SAVE")
	return filepath.Join(s.Dir, "dump.rdb")
}

// Kill ends the server at once, and the child that saves for it.
func (s *Server) Kill() { s.process.Kill() }

// Client is a connection whose errors end the test.
type Client struct {
	t    testing.TB
	conn net.Conn
	in   resp.Reader
}

// Dial connects to a server at host:port.
func Dial(t testing.TB, address string) *Client {
	t.Helper()
	n, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return newClient(t, n)
}

func newClient(t testing.TB, n net.Conn) *Client {
	t.Cleanup(func() { n.Close() })
	return &Client{t, n, resp.Reader{Reader: bufio.NewReaderSize(n, 1<<16)}}
}

// Pipe sends commands at once and returns their replies: see resp.Reader.Reply.
func (c *Client) Pipe(commands ...[]string) (replies []any) {
	c.t.Helper()
	var all []byte
	for _, args := range commands {
		all = resp.Append(all, args...)
	}
	_ = c.conn.SetDeadline(time.Now().Add(stalltest.Timeout))
	go c.conn.Write(all) // the replies show an error
	for _, args := range commands {
		reply, err := c.in.Reply()
		if err != nil {
			c.t.Fatalf("%.40q: %v", args, err)
		}
		replies = append(replies, reply)
	}
	return replies
}

// Do runs a command and returns its reply.
func (c *Client) Do(args ...string) any {
	c.t.Helper()
	return c.Pipe(args)[0]
}

// Must runs lines of words, none of which may get an error. It returns the last reply.
func (c *Client) Must(lines ...string) any {
	c.t.Helper()
	return c.MustPipe(split(lines...)...)[len(lines)-1]
}

// MustPipe is Pipe for commands none of which may get an error.
func (c *Client) MustPipe(commands ...[]string) []any {
	c.t.Helper()
	replies := c.Pipe(commands...)
	if i := slices.IndexFunc(replies, isError); i >= 0 {
		c.t.Fatalf("%.40q: %v", commands[i], replies[i])
	}
	return replies
}

func isError(reply any) bool {
	_, is := reply.(resp.Error)
	return is
}

func split(lines ...string) (commands [][]string) {
	for _, line := range lines {
		commands = append(commands, strings.Fields(line))
	}
	return commands
}

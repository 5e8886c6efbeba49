package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// redis is a connection to a redis-server of our own, or to a replica.
type redis struct {
	net.Conn
	in   *bufio.Reader
	out  []byte // requests that were not sent yet
	stop func()

	subscriber *redis   // see events
	watcher    *redis   // see watching
	mix        *pathMix // nil for Redis
}

var errMissing = errors.New("not found: redis-server (on Debian: apt-get install redis-server)")

// startRedis starts a server that listens to a socket in a new folder and writes no files.
func startRedis(ctx context.Context) (*redis, error) {
	program, err := exec.LookPath("redis-server")
	if err != nil {
		return nil, errMissing
	}
	folder, err := os.MkdirTemp("", "wirepaxos-kvcheck-")
	if err != nil {
		return nil, err
	}
	socket := filepath.Join(folder, "redis.sock")
	cmd := exec.CommandContext(ctx, program, "--port", "0", "--unixsocket", socket, "--dir", folder,
		"--save", "", "--appendonly", "no")
	cmd.Env = append(os.Environ(), "LC_ALL=C") // SORT ALPHA depends on it
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	var log bytes.Buffer
	cmd.Stdout = &log
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	stop := func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		os.RemoveAll(folder)
	}
	for range 600 {
		if conn, err := net.Dial("unix", socket); err == nil {
			return &redis{Conn: conn, in: bufio.NewReader(conn), stop: stop}, nil
		}
		time.Sleep(100 * time.Millisecond)
	}
	stop()
	return nil, fmt.Errorf("redis-server does not listen to %s:\n%s", socket, &log)
}

// run sends many commands before it reads their replies.
func (r *redis) run(s session) ([]reply, error) {
	begin := []string{"flushall", "script flush", "select 0", "hello " + strconv.Itoa(s.protocol),
		"config set notify-keyspace-events d"}
	for _, line := range begin {
		r.send(bytes.Fields([]byte(line)))
	}
	replies, err := r.receive(nil, len(begin))
	if err != nil {
		return nil, err
	}
	if _, err := r.events(); err != nil { // of the session before
		return nil, err
	}
	if _, err := r.watch(argsOf(touched)); err != nil { // a shortened session may leave a watch
		return nil, err
	}
	replies = replies[:0]
	sent := 0
	for _, c := range s.commands {
		replies, err = r.changePath(c.args, replies, &sent)
		if err != nil {
			return nil, err
		}
		command := store.Lookup(c.args[0])
		blocks := command != nil && command.Flags&store.Blocks != 0
		talks := slices.Contains([]string{events, watch, touched, lapse, watchFirst, pipeline},
			string(c.args[0]))
		switch {
		case string(c.args[0]) == checkpoint, isCutOff(c.args) && r.mix == nil:
			r.send([][]byte{[]byte("ping")})
		case isCutOff(c.args),
			!blocks && !scans(c.args) && sortedKey(c.args) == nil && !talks:
			r.send(c.args)
		default:
			replies, err = r.receive(replies, sent)
			if err != nil {
				return nil, err
			}
			sent = 0
			answer, err := r.talk(c.args)
			if err != nil {
				return nil, err
			}
			replies = append(replies, answer)
			continue
		}
		sent++
	}
	return r.receive(replies, sent)
}

// sortedKey returns the key of a SORT, which may be in a script, or nil for other commands.
func sortedKey(args [][]byte) []byte {
	at := slices.IndexFunc(args[:len(args)-1], func(arg []byte) bool {
		return bytes.HasPrefix(arg, []byte("sort"))
	})
	if at < 0 {
		return nil
	}
	return args[at+1]
}

// talk runs a command that needs several requests. A blocking command runs in a transaction, where
// it does not block. Redis's SORT fails after any earlier range error, until CONFIG SET clears
// errno. The first SORT of a small sorted set causes such an error itself if a score is subnormal.
func (r *redis) talk(args [][]byte) (reply, error) {
	switch name := string(args[0]); {
	case scans(args):
		return scan(args, r.ask)
	case name == events:
		return r.events()
	case name == watch, name == touched:
		return r.watch(args)
	case name == pipeline:
		return r.pipeline(args)
	case lapses(args):
		return r.lapse(args)
	}
	if key := sortedKey(args); key != nil {
		if _, err := r.ask([][]byte{[]byte("sort_ro"), key}); err != nil {
			return reply{}, err
		}
	}
	r.send(bytes.Fields([]byte("multi")))
	r.send(bytes.Fields([]byte("config set maxmemory 0")))
	r.send(args)
	r.send(bytes.Fields([]byte("exec")))
	replies, err := r.receive(nil, 4)
	if err != nil {
		return reply{}, err
	}
	if replies[2].isError() {
		return replies[2], nil
	}
	if len(replies[3].items) != 2 {
		return reply{}, fmt.Errorf("%v answers EXEC with %v", r.RemoteAddr(), replies[3])
	}
	return replies[3].items[1], nil
}

func (r *redis) ask(args [][]byte) (reply, error) {
	r.send(args)
	replies, err := r.receive(nil, 1)
	return replies[0], err
}

func (r *redis) send(args [][]byte) {
	r.out = fmt.Appendf(r.out, "*%d\r\n", len(args))
	for _, arg := range args {
		r.out = fmt.Appendf(r.out, "$%d\r\n%s\r\n", len(arg), arg)
	}
}

// receive appends the next n replies.
func (r *redis) receive(replies []reply, n int) ([]reply, error) {
	if _, err := r.Write(r.out); err != nil {
		return make([]reply, n), err
	}
	r.out = r.out[:0]
	for range n {
		answer, err := readReply(r.in)
		replies = append(replies, answer)
		if err != nil {
			return replies, fmt.Errorf("no reply from %v: %w", r.RemoteAddr(), err)
		}
	}
	return replies, nil
}

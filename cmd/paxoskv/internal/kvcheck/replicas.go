package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"wirepaxos/bench/rig"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/ports"
)

// startReplicas builds paxoskv, and connects to the first of three local replicas. storage is
// "memory" or "disk".
func startReplicas(ctx context.Context, storage string, seed uint64) (_ *redis, err error) {
	flags, known := map[string][]string{"memory": {"--memory"}, "disk": nil}[storage]
	if !known {
		return nil, fmt.Errorf("-replicas %s: choose memory or disk", storage)
	}
	port, release, err := ports.Reserve()
	if err != nil {
		return nil, err
	}
	folder, err := os.MkdirTemp("", "wirepaxos-kvcheck-")
	if err != nil {
		release()
		return nil, err
	}
	var children []*rig.Child
	stop := func() {
		rig.End(children...)
		release()
		os.RemoveAll(folder)
	}
	defer func() {
		if err != nil {
			stop()
		}
	}()
	program := filepath.Join(folder, "paxoskv")
	_, err = rig.Run(ctx, ".", "go", "build", "-o", program, "wirepaxos/cmd/paxoskv")
	if err != nil {
		return nil, err
	}
	if storage == "disk" {
		flags = []string{"--state-dir", filepath.Join(folder, "state")}
	}
	local := &rig.Child{Name: "paxoskv local"}
	flags = append([]string{"local", "--port", strconv.Itoa(port)}, flags...)
	cmd := exec.Command(program, flags...)
	cmd.Env = append(os.Environ(), "WIREPAXOS_RUN_DIR=none") // `admin` is for the user's own nodes
	if err := local.Start(cmd, nil, ""); err != nil {
		return nil, err
	}
	children = append(children, local)
	var watcher *redis
	for end := time.Now().Add(time.Minute); time.Now().Before(end) && !local.Ended(); {
		if watcher == nil {
			watcher = dialReplica(port) // it ends with the server
		} else if r := dialReplica(port); r != nil {
			r.stop, r.mix = stop, &pathMix{random: rand.New(rand.NewPCG(seed, 1)), watcher: watcher,
				replicas: local}
			context.AfterFunc(ctx, func() { r.Close() })
			return r, nil
		}
		time.Sleep(100 * time.Millisecond)
	}
	return nil, fmt.Errorf("paxoskv takes no commands on port %d:\n%s", port, local.Said())
}

// dialReplica returns nil until the replica has reached the latest feature level.
func dialReplica(port int) *redis {
	conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return nil
	}
	r := &redis{Conn: conn, in: bufio.NewReader(conn)}
	if answer, err := r.ask(bytes.Fields([]byte("xlen nothing"))); err != nil || answer.isError() {
		conn.Close()
		return nil
	}
	return r
}

// pathMix spreads a connection's commands over both paths: the event loop and a goroutine.
type pathMix struct {
	replicas *rig.Child
	random   *rand.Rand
	watcher  *redis // another connection, for INFO
	fillers  int    // filler commands answered on the event loop
}

// explain adds the replicas' state to an error. A replica closes the connection of a write in
// flight when it loses its quorum, and a disk or a CPU that stalls for two seconds is enough.
func (w *pathMix) explain(err error) error {
	_ = w.watcher.SetDeadline(time.Now().Add(10 * time.Second))
	quorum, failure := w.watcher.askf("sentinel ckquorum mymaster")
	if failure != nil {
		quorum.text = failure.Error()
	}
	return fmt.Errorf("%w\nquorum of the first replica: %s\n%s", err, quorum.text,
		w.replicas.Said())
}

// goodStay is how many bursts on the event loop reset a connection's backoff: see eventloop.
const goodStay = 8

// changePath randomly starts a new burst at the next command, often on the event loop. It appends
// the outstanding replies.
func (r *redis) changePath(next [][]byte, replies []reply, due *int) (_ []reply, err error) {
	if r.mix == nil || r.mix.random.IntN(3) == 0 {
		return replies, nil
	}
	replies, err = r.receive(replies, *due)
	*due = 0
	if common, _ := store.Common(next); err == nil && common != nil && r.mix.random.IntN(2) == 0 {
		err = r.moveToLoop()
	}
	return replies, err
}

// moveToLoop sends filler commands until the event loop serves the connection.
func (r *redis) moveToLoop() error {
	before, err := r.mix.onLoop()
	now := before
	for end := time.Now().Add(time.Minute); err == nil && now-before < goodStay; {
		if time.Now().After(end) {
			return errors.New("the replica's loop does not take the connection")
		}
		for i := 0; i < goodStay+3 && err == nil; i++ {
			_, err = r.ask([][]byte{[]byte("dbsize")})
		}
		if err == nil {
			now, err = r.mix.onLoop()
		}
	}
	r.mix.fillers += now - before
	return err
}

var onLoopLine = regexp.MustCompile(`paxoskv_commands_on_loop:(\d+)`)

// onLoop returns how many commands the replica's loop has answered, fillers included.
func (w *pathMix) onLoop() (int, error) {
	info, err := w.watcher.ask([][]byte{[]byte("info"), []byte("stats")})
	found := onLoopLine.FindStringSubmatch(info.text)
	if found == nil {
		return 0, fmt.Errorf("INFO has no paxoskv_commands_on_loop (%v)", err)
	}
	return strconv.Atoi(found[1])
}

// report prints how many of the compared commands ran on the event loop. It fails below 1 %.
func (w *pathMix) report(out io.Writer, commands int) error {
	n, err := w.onLoop()
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "the loop answered %d of them\n", n-w.fillers)
	if n-w.fillers < commands/100 {
		return errors.New("too few commands ran on the loop")
	}
	return nil
}

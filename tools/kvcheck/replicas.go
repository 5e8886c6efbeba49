package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"wirepaxos/bench/ports"
	"wirepaxos/bench/rig"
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
	if err := local.Start(exec.Command(program, flags...), nil, ""); err != nil {
		return nil, err
	}
	children = append(children, local)
	for end := time.Now().Add(time.Minute); time.Now().Before(end) && !local.Ended(); {
		if r := dialReplica(port); r != nil {
			r.stop, r.mix = stop, rand.New(rand.NewPCG(seed, 1))
			context.AfterFunc(ctx, func() { r.Close() })
			return r, nil
		}
		time.Sleep(100 * time.Millisecond)
	}
	return nil, fmt.Errorf("paxoskv takes no commands on port %d:\n%s", port, local.Said())
}

// dialReplica returns nil until the replica takes the commands of the latest level.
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

// lodgeBursts is how many common commands bring a connection to the replica's loop, and make the
// stay count as a good one: see lodge.go of the server.
const lodgeBursts = 12

// changeWay makes the next command begin a burst now and then, often on the loop. It stays there
// if it is common. The replies that were due are appended.
func (r *redis) changeWay(replies []reply, due *int) (_ []reply, err error) {
	if r.mix == nil || r.mix.IntN(3) == 0 {
		return replies, nil
	}
	replies, err = r.receive(replies, *due)
	if *due = 0; r.mix.IntN(6) == 0 {
		for i := 0; i < lodgeBursts && err == nil; i++ {
			_, err = r.ask([][]byte{[]byte("dbsize")})
		}
	}
	return replies, err
}

// onLoop returns how many commands the replica's loop has answered, those of changeWay included.
func (r *redis) onLoop() (int, error) {
	info, err := r.ask([][]byte{[]byte("info")})
	found := regexp.MustCompile(`paxoskv_commands_on_loop:(\d+)`).FindStringSubmatch(info.text)
	if found == nil {
		return 0, fmt.Errorf("INFO has no paxoskv_commands_on_loop (%v)", err)
	}
	return strconv.Atoi(found[1])
}

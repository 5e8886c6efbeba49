package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"wirepaxos/tools/vmlab/internal/script"
)

const (
	peersProgram = "/bin/wirepaxos-peers"
	tlsFile      = "/tmp/tls.pem"
)

// etcd runs etcd/raft as `bench peers` does, by the commands of bench/peers/node.go.
type etcd struct {
	point script.Point
	hosts hosts
	nodes []etcdNode // by host
	first etcdStanding
}

type etcdNode struct {
	commands *json.Encoder
	answers  *json.Decoder
}

type etcdStanding struct{ Leader, Term int }

type etcdAnswer struct {
	Standing etcdStanding
	Answered uint64
	Now      time.Duration
}

// object is a command, or a part of one.
type object = map[string]any

func (e *etcd) start(ctx context.Context) (leader *host, err error) {
	var addresses []string
	for _, h := range e.hosts {
		if err := e.launch(ctx, h); err != nil {
			return nil, err
		}
		addresses = append(addresses, h.ip.String()+":7471")
	}
	addresses = addresses[:replicas]
	front := func(id int) string { return e.hosts[id-1].ip.String() + ":7472" }
	tls := ""
	if e.point.Key {
		tls = tlsFile
		if _, err := e.ask(1, object{"certify": addresses, "tls": tls}); err != nil {
			return nil, err
		}
	}
	for id := replicas; id >= 1; id-- { // the first node campaigns, and finds the others up
		config := object{"peer": "etcd", "id": id, "addresses": addresses, "front": front(id),
			"tls": tls}
		if _, err := e.ask(id, object{"start": config}); err != nil {
			return nil, err
		}
	}
	if err := await(e.findLeader); err != nil {
		return nil, err
	}
	load := object{"outstanding": e.point.InFlight, "size": e.point.Size, "duration": time.Hour}
	_, err = e.ask(replicas+1, object{"load": load, "front": front(e.first.Leader), "tls": tls})
	time.Sleep(warmUp) // its heaps grow fast at first
	return e.hosts[e.first.Leader-1], err
}

func (e *etcd) launch(ctx context.Context, h *host) error {
	cmd := h.command(ctx, peersProgram, "node")
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	e.nodes = append(e.nodes, etcdNode{json.NewEncoder(in), json.NewDecoder(out)})
	return h.inside(cmd.Start)
}

func (e *etcd) ask(id int, command object) (a etcdAnswer, err error) {
	n := e.nodes[id-1]
	err = n.commands.Encode(command)
	if err == nil {
		err = n.answers.Decode(&a)
	}
	if err != nil {
		return a, fmt.Errorf("node %d of etcd/raft: %w", id, err)
	}
	return a, nil
}

func (e *etcd) findLeader() error {
	a, err := e.ask(replicas, object{})
	if err == nil && a.Standing.Leader == 0 {
		return errors.New("no node of etcd/raft leads")
	}
	e.first = a.Standing
	return err
}

func (e *etcd) progress() (values uint64, at time.Duration, err error) {
	a, err := e.ask(e.first.Leader, object{})
	if err == nil && a.Standing != e.first {
		err = errors.New("the leader of etcd/raft has changed")
	}
	return a.Answered, a.Now, err
}

func (e *etcd) losses() (lost uint64, err error) {
	for _, h := range e.hosts {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/netstat", h.process.Process.Pid))
		if err != nil {
			return 0, err
		}
		n, err := tcpLosses(string(text))
		if err != nil {
			return 0, err
		}
		lost += n
	}
	return lost, nil
}

// tcpLosses sums the counters of /proc/net/netstat that show a loss. A tail loss probe alone shows
// none: a pause of the peer causes it too.
func tcpLosses(netstat string) (lost uint64, err error) {
	lines := strings.SplitN(netstat+"\n", "\n", 3)
	names, values := strings.Fields(lines[0]), strings.Fields(lines[1])
	for _, name := range []string{"TCPFastRetrans", "TCPTimeouts", "TCPLossProbeRecovery"} {
		column := slices.Index(names, name)
		if column < 0 || column >= len(values) {
			return 0, fmt.Errorf("/proc/net/netstat has no %s", name)
		}
		n, err := strconv.ParseUint(values[column], 10, 64)
		if err != nil {
			return 0, err
		}
		lost += n
	}
	return lost, nil
}

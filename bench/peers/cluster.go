package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/internal/wan"
	"wirepaxos/bench/rig"
)

// runConfig describes one run.
type runConfig struct {
	loadConfig
	nodes     int
	durable   bool
	encrypted bool
	dir       string // parent of the nodes' directories
	mtu       int    // of the lab's links; 0: there is no lab
	segmented bool   // as in netlab.Spec

	links *wan.Net // emulated by the lab's switch; nil: a bridge joins the hosts
}

// How long the runner waits.
const (
	startBound  = 30 * time.Second // for a node to be up, and for a leader
	answerBound = 10 * time.Second
	startTries  = 3 // another process may take a port of the loopback in between
)

// process is a node or the client, seen from the runner.
type process struct {
	*rig.Child
	in, out *os.File // our ends of its standard input and output
	answers *json.Decoder
}

// cluster is the processes of one run.
type cluster struct {
	*network
	peer      *peer
	dir       string // made for this run and removed with it; "" where nothing is written
	tls       credentials
	processes []*process // the nodes by id-1, then the client
}

// measure benchmarks one of the compared systems once.
func measure(ctx context.Context, p *peer, cfg *runConfig) (*bench.Point, error) {
	began := bench.ReadCPUTimes()
	for try := 1; ; try++ {
		c := &cluster{peer: p}
		var run *bench.Run
		err := c.start(ctx, cfg)
		if err == nil {
			run, err = c.run(ctx, cfg)
		}
		if err = errors.Join(err, c.end()); err == nil {
			run.StealPercent = bench.StealSince(began)
			return &bench.Point{Name: p.name, Series: p.title, Unlike: p.unlike + "; " + unlikeAll,
				Runs:   []bench.Run{*run},
				Config: cfg.config(p.system(), p.storage(cfg.durable))}, nil
		}
		if try == startTries || !strings.Contains(err.Error(), syscall.EADDRINUSE.Error()) {
			return nil, err
		}
	}
}

func (c *cluster) start(ctx context.Context, cfg *runConfig) (err error) {
	c.network, err = newNetwork(ctx, cfg)
	if err != nil {
		return err
	}
	if cfg.durable || cfg.encrypted || c.peer.files {
		c.dir, err = os.MkdirTemp(cfg.dir, "wirepaxos-peers-")
		if err != nil {
			return fmt.Errorf("%w: name a directory that can be written with --dir", err)
		}
	}
	if cfg.encrypted {
		c.tls = credentials(filepath.Join(c.dir, "tls.pem"))
		if err := c.tls.generate(c.addresses); err != nil {
			return err
		}
	}
	for id := 1; id <= c.clientID(); id++ {
		if err := c.launch(id); err != nil {
			return err
		}
	}
	for id := cfg.nodes; id >= 1; id-- { // the first node campaigns, and finds the others up
		n := nodeConfig{Peer: c.peer.name, ID: id, Addresses: c.addresses, Front: c.fronts[id-1],
			Durable: cfg.durable, TLS: c.tls}
		if c.dir != "" {
			n.Dir = filepath.Join(c.dir, strconv.Itoa(id))
			if err := os.Mkdir(n.Dir, 0o700); err != nil {
				return err
			}
		}
		if _, err := c.processes[id-1].ask(ctx, command{Start: &n}, startBound); err != nil {
			return err
		}
	}
	return nil
}

// launch starts a copy of this program that waits for commands.
func (c *cluster) launch(id int) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("cannot find the program to start as a node: %w", err)
	}
	p := &process{Child: &rig.Child{}}
	c.processes = append(c.processes, p)
	var in, out *os.File
	in, p.in, err = os.Pipe()
	if err != nil {
		return err
	}
	defer in.Close()
	p.out, out, err = os.Pipe()
	if err != nil {
		return err
	}
	defer out.Close()
	cmd := exec.Command(self, "node")
	cmd.Stdin, cmd.Stdout, p.answers = in, out, json.NewDecoder(p.out)
	p.Child, err = c.network.start(id, cmd)
	return err
}

// ask sends a command and returns its answer.
func (p *process) ask(ctx context.Context, c command, bound time.Duration) (*answer, error) {
	err := p.out.SetReadDeadline(time.Now().Add(bound))
	defer context.AfterFunc(ctx, func() { p.out.Close() })()
	a := &answer{}
	if err == nil {
		err = json.NewEncoder(p.in).Encode(&c)
	}
	if err == nil {
		err = p.answers.Decode(a)
	}
	switch {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("interrupted: %w", ctx.Err())
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, fmt.Errorf("%s did not answer within %v: %s", p.Name, bound, p.Said())
	case err != nil:
		p.Kill() // also waits for all its output
		return nil, fmt.Errorf("%w: %w", err, p.Failure())
	}
	return a, nil
}

// end kills all processes, and removes their network and their files.
func (c *cluster) end() (err error) {
	for _, p := range c.processes {
		p.Signal(syscall.SIGKILL)
	}
	for _, p := range c.processes {
		p.Kill()
		p.in.Close()
		p.out.Close()
	}
	if c.network != nil {
		err = c.network.close()
	}
	return errors.Join(err, os.RemoveAll(c.dir))
}

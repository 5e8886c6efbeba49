package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
)

// command is a line of JSON on a node's standard input. Each has one answer.
type command struct {
	Start *nodeConfig `json:"start,omitempty"` // run a replica
	Load  *loadConfig `json:"load,omitempty"`  // be the client of Front
	Front string      `json:"front,omitempty"`
	TLS   credentials `json:"tls,omitempty"`
	Wait  bool        `json:"wait,omitempty"` // for the end of the load

	Certify []string `json:"certify,omitempty"` // write the file TLS, for these addresses
}

// answer is a line of JSON on a node's standard output.
type answer struct {
	Standing standing   `json:"standing"`
	Usage    usage      `json:"usage"`
	Begin    int64      `json:"begin"` // of the load's measurement, by dataplane.Now
	Run      *bench.Run `json:"run,omitempty"`

	// A replica has answered so many values by the time Now. tools/vmlab/meter reads these.
	Answered uint64 `json:"answered"`
	Now      int64  `json:"now"`
}

// gcPercent lets a node's heap grow to five times its live part between two GC cycles.
const gcPercent = 400

// node is the process of one replica, or of the client.
type node struct {
	replica replica
	front   front
	load    *load
	loaded  chan error // gets how the load ended
}

// runNode executes the commands from in until that is closed. It closes nothing: the process ends,
// and the runner removes its files.
func runNode(in io.Reader, out io.Writer) error {
	debug.SetGCPercent(gcPercent)
	commands, answers := json.NewDecoder(in), json.NewEncoder(out)
	n := &node{loaded: make(chan error, 1)}
	for first := true; ; first = false {
		var c command
		if err := commands.Decode(&c); errors.Is(err, io.EOF) && !first {
			return nil
		} else if err != nil {
			return fmt.Errorf("read a command from standard input: %w: only the runner starts nodes",
				err)
		}
		a, err := n.execute(&c)
		if err == nil {
			err = answers.Encode(a)
		}
		if err != nil {
			return err
		}
	}
}

func (n *node) execute(c *command) (a answer, err error) {
	switch {
	case c.Certify != nil:
		err = c.TLS.generate(c.Certify)
	case c.Start != nil:
		err = n.start(c.Start)
	case c.Load != nil:
		a.Begin, err = n.submit(*c.Load, c.Front, c.TLS)
	case c.Wait:
		broke := <-n.loaded
		a.Run, err = n.load.result()
		if err == nil && broke != nil {
			a.Run.Problems = append(a.Run.Problems, "the client: "+broke.Error())
		}
	}
	if err != nil {
		return a, err
	}
	if n.replica != nil {
		a.Standing = n.replica.standing()
		a.Answered, a.Now = n.front.progress()
	}
	a.Usage, err = readUsage()
	return a, err
}

func (n *node) start(cfg *nodeConfig) error {
	p := findLibrary(cfg.Peer)
	if p == nil || cfg.ID < 1 || cfg.ID > len(cfg.Addresses) {
		return fmt.Errorf("no peer %q with a node %d of %d", cfg.Peer, cfg.ID, len(cfg.Addresses))
	}
	listener, err := cfg.TLS.listen(cfg.Front)
	if err != nil {
		return err
	}
	f := &n.front
	n.replica, err = p.start(*cfg, f)
	if err != nil {
		return fmt.Errorf("%s does not start: %w", p.title, err)
	}
	go f.serve(listener, n.replica.propose)
	return nil
}

// submit starts the load, and returns when its measurement begins.
func (n *node) submit(cfg loadConfig, front string, tls credentials) (begin int64, err error) {
	runtime.GOMAXPROCS(1) // no second thread is woken to look for work
	conn, err := tls.dial(front)
	if err != nil {
		return 0, err
	}
	n.load = newLoad(cfg, dataplane.Now())
	go func() { n.loaded <- n.load.run(conn) }()
	return n.load.account.From, nil
}

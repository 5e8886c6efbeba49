package hosts

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"wirepaxos/bench"
	"wirepaxos/internal/netlist"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos/child"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// Files in the directory of a job, which is its working directory.
const (
	clusterFile   = "cluster.toml"
	keyFile       = "key"
	stateDir      = "state"
	socketFile    = "control"
	resultFile    = "result.json"
	intervalsFile = "latency.hlog" // a sweep adds the name of each step
)

// job is the process that a host runs in one sweep.
type job struct {
	Name     string   // "replica 1"
	Args     []string // of the program wirepaxos
	Cluster  []byte   // the text of clusterFile
	Key      []byte   // of keyFile; nil: none
	Tuning   tuning
	IsClient bool
}

// process is a job that was started.
type process struct {
	child.Process
	*job
	record  *record
	stopped atomic.Bool // by the agent, so its end is no news
	watched chan struct{}
}

// start tunes the NIC for a job and starts it. It returns the refused settings when the job has
// opened its port.
func (a *agent) start(ctx context.Context, j *job) (findings []string, err error) {
	base := a.home.layer(baseLayer, a.need.Interface)
	setup := a.home.layer(setupLayer, a.need.Interface)
	err = errors.Join(a.writeFiles(j), base.tuneBase(&j.Tuning), setup.tuneSetup(&j.Tuning))
	if err == nil {
		err = a.launch(ctx, j, &record{}, base, setup)
	}
	return a.refusals(base, setup), err
}

// launch starts the process of a job on a NIC that the layers have tuned, and waits for its port.
func (a *agent) launch(ctx context.Context, j *job, r *record, base, setup *layer) error {
	err := a.begin(ctx, j, r)
	if err == nil && j.Tuning.AFXDP {
		// For the XDP program, i40e has reset its coalescing and ixgbe its RSS table. The node does
		// not see the undo logs of the layers, so it cannot set them again.
		err = errors.Join(base.tune(j.Tuning.prompt()), setup.tune(j.Tuning.forLoop()))
	}
	r.NIC = readState(a.need.Interface)
	return err
}

// restart starts the job again that was killed.
func (a *agent) restart(ctx context.Context) error {
	name, p := a.need.Interface, a.running
	return a.launch(ctx, p.job, p.record, a.home.layer(baseLayer, name),
		a.home.layer(setupLayer, name))
}

// begin starts the process of a job, and waits for its port.
func (a *agent) begin(ctx context.Context, j *job, r *record) error {
	cmd := exec.Command(a.home.path("wirepaxos"), j.Args...)
	cmd.Dir = a.home.path(jobDir)
	cmd.Env = []string{"TMPDIR=" + cmd.Dir, "WIREPAXOS_RUN_DIR=" + cmd.Dir} // no flags of the login
	if j.IsClient {
		cmd.Stdout = &stepLines{send: func(m message) { a.sendUnless(ctx, m) }}
	}
	p := &process{job: j, record: r, watched: make(chan struct{})}
	if err := p.Begin(j.Name, r, cmd, nil); err != nil {
		return err
	}
	a.running = p
	go func() {
		defer close(p.watched)
		<-p.Done()
		if !p.stopped.Load() {
			a.sendUnless(ctx, message{Kind: kindExit})
		}
	}()
	return a.awaitPort(ctx, p)
}

// kill ends the process with -9. Its end is not reported.
func (p *process) kill() {
	p.stopped.Store(true)
	p.Kill()
	<-p.watched
}

// writeFiles makes the directory of a job, with the identities of its acceptors.
func (a *agent) writeFiles(j *job) error {
	path := func(name string) string { return a.home.path(jobDir, name) }
	if err := os.Mkdir(path(""), 0o700); err != nil {
		return err
	}
	if a.need.LogDir != "" {
		logs := filepath.Join(a.need.LogDir, dirPrefix+rand.Text())
		if err := os.Symlink(logs, a.home.path(logsLink)); err != nil {
			return err
		}
		if err := errors.Join(os.Mkdir(logs, 0o700), os.Symlink(logs, path(stateDir))); err != nil {
			return err
		}
	}
	err := errors.Join(os.WriteFile(path(clusterFile), j.Cluster, 0o600),
		os.WriteFile(path(keyFile), j.Key, 0o600))
	if err != nil {
		return err
	}
	f, _, err := cluster.Load(path(clusterFile))
	if err != nil {
		return err
	}
	return f.KeepIdentities(path(stateDir))
}

// portBound is how long a job may take to open its port. A driver may reset the link for it.
const portBound = 2 * time.Minute

// awaitPort waits until a job has attached its XDP program and, if it has a control socket, until
// it answers there. It also returns when the job ends.
func (a *agent) awaitPort(ctx context.Context, p *process) error {
	ctx, cancel := context.WithTimeoutCause(ctx, portBound,
		errors.New(p.Name+" does not open its port"))
	defer cancel()
	link, err := netlist.ByName(a.need.Interface)
	for err == nil && !p.Ended() {
		attached := !p.Tuning.AFXDP || programOn(link.Index) != nil
		if attached && a.answers(p) {
			break
		}
		err = wait.Sleep(ctx, 10*time.Millisecond)
	}
	return err
}

func (a *agent) answers(p *process) bool {
	if !slices.Contains(p.Args, socketFile) {
		return true
	}
	return control.Ask(a.home.path(jobDir, socketFile), "status", &control.Status{}) == nil
}

// stop ends the job, if there is one, and undoes what start did. It returns the finished steps of
// a client. It returns an error if the job had failed without any.
func (a *agent) stop() (result *bench.Suite, r *record, err error) {
	if p := a.running; p != nil {
		wasKilled := p.stopped.Swap(true)
		ended := p.Ended() && !wasKilled
		if p.IsClient {
			child.End(&p.Process)
			result, _ = bench.ReadResult(a.home.path(jobDir, resultFile)) // missing: it had no step
		}
		p.kill()
		if ended && result == nil {
			err = p.failure()
		}
		r, a.running = p.record, nil
		err = errors.Join(err, r.readIntervals(a.home.path(jobDir)))
	}
	return result, r, errors.Join(err, a.home.restore(setupLayer), a.home.removeJob())
}

// failure says why a job has ended: by its own error message, if it had one.
func (p *process) failure() error {
	const prefix = "wirepaxos: "
	exit, _ := errors.AsType[*exec.ExitError](p.Err())
	at := strings.LastIndex("\n"+p.Said(), "\n"+prefix)
	switch {
	case exit != nil && !exit.Exited():
		return errors.New(p.Name + " has ended by " + exit.Error())
	case at < 0:
		return p.Failure()
	}
	return errors.New(p.Name + ": " + p.Said()[at+len(prefix):])
}

// stepLines forwards what a sweep prints about its steps. An empty line begins its tables.
type stepLines struct {
	send    func(message)
	partial []byte
	over    bool
}

func (s *stepLines) Write(text []byte) (int, error) {
	s.partial = append(s.partial, text...)
	for {
		line, rest, whole := bytes.Cut(s.partial, []byte("\n"))
		if !whole {
			return len(text), nil
		}
		s.partial, s.over = rest, s.over || len(line) == 0
		if !s.over {
			s.send(message{Kind: kindStep, Text: string(line)})
		}
	}
}

package hosts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"wirepaxos/internal/version"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos/control"
)

// agent is the remote end of a connection. It owns all that the measurement does on its host.
type agent struct {
	channel
	home       home
	session    string // the SSH_CONNECTION of the login
	need       *need
	claim      io.Closer // of the interface; nil before the inspection
	prober     *prober   // nil before the first probe
	running    *process  // nil: no job runs
	allowSleep func()    // lets the cores sleep deeply again; nil: they may
}

// Serve runs the agent on this process's standard input and output. It cleans up and returns when
// ctx or the input ends, or the input stays silent. session is the login's SSH_CONNECTION.
func Serve(ctx context.Context, session string) error {
	h, err := findHome()
	if err != nil {
		return err
	}
	a := &agent{home: h, session: session}
	a.to = os.Stdout
	a.send(message{Kind: kindHello, Text: string(h), Version: version.Library()})
	ctx, end := context.WithCancel(ctx)
	defer end()
	requests := make(chan message, 16)
	go func() {
		defer end()
		a.receive(os.Stdin, func(m message) {
			if m.Kind != kindAlive {
				requests <- m
			}
		})
	}()
	go func() {
		_ = a.keepAlive(ctx, heartbeat) // nobody is left to tell
		end()
	}()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case m := <-requests:
			reply, err := a.handle(ctx, &m)
			reply.Kind, reply.ID = kindReply, m.ID
			reply.Error = fitText(textOf(err))
			a.sendUnless(ctx, reply)
		}
	}
	return a.cleanUp()
}

// Clean cleans up after an agent that was killed.
func Clean() error {
	h, err := findHome()
	if err != nil {
		return err
	}
	a := &agent{home: h}
	a.to = os.Stdout
	return a.cleanUp()
}

// sendUnless is send, but returns soon after ctx ends: a write to a lost connection may block.
func (a *agent) sendUnless(ctx context.Context, m message) {
	_, _ = wait.Call(ctx, func() (struct{}, error) {
		a.send(m)
		return struct{}{}, nil
	})
}

func (a *agent) handle(ctx context.Context, m *message) (reply message, err error) {
	switch m.Kind {
	case kindInspect:
		a.need = m.Need
		reply.Facts = a.inspect()
	case kindListen:
		reply.PortBusy, err = a.listen(m.Probe)
	case kindProbe:
		reply.Paths = a.prober.exchange()
	case kindPlan:
		a.prober.close()
		reply.Changes, reply.Findings, err = a.plan(m.Tuning)
	case kindTune:
		reply.Findings, err = a.tune(m.Tuning)
	case kindStart:
		reply.Findings, err = a.start(ctx, m.Job)
	case kindAsk:
		err = control.Ask(a.home.path(jobDir, socketFile), m.Text, &reply.Answer)
	case kindKill:
		a.running.kill()
	case kindRestart:
		err = a.restart(ctx)
	case kindStop:
		reply.Result, reply.Record, err = a.stop()
	default:
		err = fmt.Errorf("the agent knows no request %q", m.Kind)
	}
	return reply, err
}

// cleanUp undoes all changes, and reports what still differs. The connection stays alive meanwhile.
func (a *agent) cleanUp() error {
	defer wait.Every(heartbeat, func(ctx context.Context) {
		a.sendUnless(ctx, message{Kind: kindAlive})
	})()
	if a.running != nil {
		a.running.Kill()
	}
	err := errors.Join(a.home.restore(setupLayer), a.home.restore(baseLayer))
	differences, unread := a.home.compare()
	err = errors.Join(err, unread, a.home.remove())
	if a.allowSleep != nil {
		a.allowSleep()
	}
	if a.claim != nil {
		a.claim.Close()
	}
	ctx, cancel := context.WithTimeout(context.Background(), heartbeat)
	defer cancel()
	a.sendUnless(ctx, message{Kind: kindClean, Changes: differences, Error: textOf(err)})
	return err
}

// home is the agent's directory. It has the program, and all that a clean-up needs to know.
type home string

// Files in a home.
const (
	interfaceFile = "interface" // names the interface, from before its first change
	stateFile     = "before"    // the state of the host at that time
	logsLink      = "logs"      // points to a directory on a disk, from before that is made
	jobDir        = "job"
)

// findHome returns the directory of this program, which the script must have made.
func findHome() (home, error) {
	path, err := os.Executable()
	if err != nil {
		return "", err
	}
	dir := filepath.Dir(path)
	if !strings.HasPrefix(filepath.Base(dir), dirPrefix) {
		return "", errors.New("only `wirepaxos bench hosts` starts this command")
	}
	return home(dir), nil
}

func (h home) path(names ...string) string {
	return filepath.Join(string(h), filepath.Join(names...))
}

// removeJob removes the files of the last job.
func (h home) removeJob() error {
	logs, _ := os.Readlink(h.path(logsLink)) // "" if there is none, which RemoveAll accepts
	return errors.Join(os.RemoveAll(logs), os.RemoveAll(h.path(logsLink)),
		os.RemoveAll(h.path(jobDir)))
}

func (h home) remove() error { return errors.Join(h.removeJob(), os.RemoveAll(string(h))) }

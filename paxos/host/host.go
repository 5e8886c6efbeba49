// Package host runs the loops of one process, and serves its control socket. It serves only this
// module's nodes and programs; applications use package replica.
//
// A process has a loop for each group, and over memory one for each endpoint in each group. They
// start and end together. Reserve opens the control socket, and Start finds the cluster. Open opens
// the loops, Listen lets the socket answer for all of them (package control), and Run runs them
// until Stop. A program can add request handlers and status fields to each Loop.
package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"wirepaxos/paxos/control"
	"wirepaxos/paxos/node"
)

// Host is the loops of one process.
type Host struct {
	loops  []*Loop
	groups int
	socket *control.Control // nil: no control socket
}

// Open opens the ports and state of all loops. After an error nothing stays open.
func Open(loops []*Loop) (h *Host, err error) {
	h = &Host{loops: loops}
	groups := map[uint16]bool{}
	for _, l := range loops {
		groups[l.Spec.File.Group] = true
	}
	h.groups = len(groups)
	for _, l := range loops {
		l.Process, err = node.Open(l.Spec)
		if err != nil {
			h.Close()
			return nil, fmt.Errorf("%s%w", h.prefix(l), err)
		}
		if l.log != nil {
			l.log.Attend(l.Process)
		}
	}
	return h, nil
}

// prefix returns the prefix for messages about a loop, or "" if there is one group.
func (h *Host) prefix(l *Loop) string {
	if h.groups == 1 {
		return ""
	}
	return fmt.Sprintf("group %d: ", l.Spec.File.Group)
}

// Listen answers requests on a control socket until Close.
func (h *Host) Listen(path string) (err error) {
	h.socket, err = control.Listen(path, h.Answers())
	return err
}

// Run runs the loops until Stop, or until one of them fails: that ends them all.
func (h *Host) Run() error {
	return runTogether(len(h.loops), h.Stop, func(i int) error {
		if err := h.loops[i].Process.Run(); err != nil {
			return fmt.Errorf("%s%w", h.prefix(h.loops[i]), err)
		}
		return nil
	})
}

// runTogether calls run(0) to run(n-1) concurrently, the first on the calling goroutine, and waits
// for all. As soon as one returns, stop ends the others.
func runTogether(n int, stop func(), run func(i int) error) error {
	errs := make([]error, n)
	var running sync.WaitGroup
	one := func(i int) {
		errs[i] = run(i)
		stop()
	}
	for i := 1; i < n; i++ {
		running.Go(func() { one(i) })
	}
	one(0)
	running.Wait()
	return errors.Join(errs...)
}

// Serve is Run for a program that may be a service: it tells systemd when all loops run.
func (h *Host) Serve() error {
	all := make([]*node.Process, len(h.loops))
	for i, l := range h.loops {
		all[i] = l.Process
	}
	go func() {
		if err := node.TellReady(all...); err != nil {
			slog.Warn(err.Error())
		}
	}()
	return h.Run()
}

// StepDown hands the leadership of all groups to other processes: see node.Process.StepDown.
func (h *Host) StepDown(ctx context.Context) {
	var all sync.WaitGroup
	for _, l := range h.loops {
		all.Go(func() { l.Process.StepDown(ctx) })
	}
	all.Wait()
}

// Status returns the status of each loop.
func (h *Host) Status() (all []*control.Status, err error) {
	for _, l := range h.loops {
		s, err := l.status()
		if err != nil {
			return nil, fmt.Errorf("%s%w", h.prefix(l), err)
		}
		all = append(all, s)
	}
	return all, nil
}

// Stop ends all loops. Any goroutine may call it.
func (h *Host) Stop() {
	for _, l := range h.loops {
		l.Process.Stop()
	}
}

// Close releases what all loops have, and removes the control socket.
func (h *Host) Close() {
	if h.socket != nil {
		_ = h.socket.Close() // the process ends
	}
	for _, l := range h.loops {
		if l.Process != nil {
			l.Process.Close()
		}
	}
	closeLogs(h.loops)
}

// ReloadKeys has all loops read their key files again. After an error the old keys stay.
func (h *Host) ReloadKeys() (err error) {
	for _, l := range h.loops {
		if failed := l.Process.ReloadKeys(); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s%w", h.prefix(l), failed))
		}
	}
	return err
}

// Describe returns a line for each node and each port.
func (h *Host) Describe() (lines []string) {
	told := map[uint16]bool{}
	for _, l := range h.loops {
		for _, id := range l.Spec.Nodes {
			if n, err := l.Spec.File.Node(id); err == nil && !told[id] {
				told[id] = true
				lines = append(lines, fmt.Sprintf("node %d: %v", id, n.Roles))
			}
		}
	}
	for _, l := range h.loops {
		for _, p := range l.Process.Ports() {
			lines = append(lines, h.prefix(l)+"port: "+control.DescribePort(&p))
		}
	}
	return lines
}

// Answers returns the request handlers of the control socket.
func (h *Host) Answers() map[string]control.Answer {
	var list []control.GroupAnswers
	var processes []*node.Process
	for _, l := range h.loops {
		list = append(list, control.GroupAnswers{Group: l.Spec.File.Group, Answers: l.answers()})
		processes = append(processes, l.Process)
	}
	all := control.JoinAnswers(list, "handover", "members", "verify")
	all["capture"] = node.AnswerCapture(processes)
	all["backup"] = node.AnswerBackup(processes, h.loops[0].CatchUp)
	return all
}

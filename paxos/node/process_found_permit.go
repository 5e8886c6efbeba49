package node

import (
	"context"
	"fmt"

	"wirepaxos/internal/wait"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/shell/bootstrap"
)

// This file has what an operator does for, and hears from, a node with an empty state directory.

// followPermit gives the bootstrap the permission that the node has now.
func (w *founding) followPermit() error {
	return w.SetPermitted(w.spec.Bootstrap || w.spec.Permit.IsGiven())
}

// progress returns the answer to an operator who asks for a new cluster.
func (w *founding) progress(waits string) control.Bootstrap {
	state := control.BootstrapWaits
	switch {
	case w.HearsCluster() || w.Lost:
		state = control.BootstrapExists
	case w.NoFound:
		state = control.BootstrapForbidden
	}
	if state == control.BootstrapWaits && !w.MayFound() && w.Status().Phase < bootstrap.Pinned {
		waits = "" // the request has yet to take effect
	}
	return control.Bootstrap{State: state, Text: waits}
}

// adviseBootstrap returns the sentences that say how a new cluster begins, or "" if the node has
// no use for a permission.
func (w *founding) adviseBootstrap() string {
	isUndecided := w.Address != "" && w.Status().Phase < bootstrap.Pinned && !w.HearsCluster()
	if !isUndecided || w.NoFound || w.MayFound() {
		return ""
	}
	how := "run `wirepaxos admin bootstrap` once, on any of its machines"
	if w.spec.Permit == nil {
		how = "start one node once with --bootstrap (Config.Bootstrap)"
	}
	return ". To begin a new, empty cluster, " + how + ". Do not if the cluster has had data: " +
		"mount its disks, or start the nodes that have them"
}

// waitAlone is wait for the only founder of a cluster that has no network.
func (w *founding) waitAlone(ctx context.Context) error {
	err := w.SetListening(false)
	for err == nil && !w.Done() {
		err = w.report()
		if err == nil && wait.Sleep(ctx, askPause) != nil {
			err = fmt.Errorf("%w while %s", context.Cause(ctx), w.waits())
		}
		if err == nil {
			err = w.followPermit()
		}
	}
	return err
}

// awaitRestart keeps a node idle whose directory is getting a cluster's state. If the node ended,
// its supervisor would start it on a part of the copy.
func (w *founding) awaitRestart(ctx context.Context, why error) error {
	text := "waiting for a restart: " + why.Error()
	w.spec.Permit.Report(control.Bootstrap{State: control.BootstrapExists, Text: text})
	if w.spec.Waits != nil {
		w.spec.Waits(text)
	}
	w.spec.warn("%s", text)
	<-ctx.Done()
	return fmt.Errorf("%w while %s", context.Cause(ctx), text)
}

// bootstrapWarning returns a health warning if the permission has outlasted the first start, or "".
func (p *Process) bootstrapWarning() string {
	hadState := len(p.node.roles.learners) > 0 && p.Resumed()
	if !p.spec.Bootstrap || !p.spec.File.Bootstraps() || !hadState {
		return ""
	}
	return "this node has a cluster, and still runs with --bootstrap, its variable or " +
		"Config.Bootstrap: restart it without that. A start of all nodes without their disks " +
		"would begin an empty cluster"
}

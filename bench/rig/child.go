package rig

import (
	"context"
	"io"
	"os/exec"

	"wirepaxos/bench/netlab"
	"wirepaxos/paxos/child"
)

// Child is a restartable child process. It is killed when this process exits.
type Child struct {
	Name    string
	Verbose io.Writer // if not nil, gets its standard error, each line prefixed with Name

	child.Process
}

// Start starts cmd, on a host of a lab unless lab is nil.
func (c *Child) Start(cmd *exec.Cmd, lab *netlab.Lab, host string) error {
	if lab == nil {
		return c.Begin(c.Name, c.Verbose, cmd, nil)
	}
	return c.Begin(c.Name, c.Verbose, cmd, func(cmd *exec.Cmd) (child.Runner, error) {
		return lab.Start(host, cmd)
	})
}

// End asks the processes to exit, and kills those that do not.
func End(children ...*Child) {
	all := make([]*child.Process, len(children))
	for i, c := range children {
		all[i] = &c.Process
	}
	child.End(all...)
}

// Run is child.Run.
func Run(ctx context.Context, dir, name string, args ...string) ([]byte, error) {
	return child.Run(ctx, dir, name, args...)
}

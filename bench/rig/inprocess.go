package rig

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// here runs a Host in this process instead of in a child.
type here struct{ host *Host }

func (h here) Signal(syscall.Signal) { h.host.Stop() }

func (h here) Wait() error {
	err := h.host.Run()
	h.host.Close()
	return err
}

// startHere runs all nodes on goroutines of this process.
func (p *Process) startHere() error {
	c := p.cluster
	if err := dataplane.SetNice(c.Config.Nice); err != nil && !errors.Is(err, os.ErrPermission) {
		return err
	}
	host, err := OpenHost(HostConfig{
		Files: c.File.Split(), Nodes: p.Nodes, Check: true, Stages: c.Config.Stages,
		Client:  &ClientConfig{Load: c.Config.Load, Progress: c.Config.Output, Linger: true},
		Machine: c.Config.Machine, Sampled: c.Config.Load.Sampled, WriteTime: c.Config.WriteTime,
		Spec: func(*cluster.File) node.Spec {
			s := node.Spec{StateDir: c.stateIn(c.Dir), Core: node.CoreOfFile, Insecure: true}
			if c.Config.Verbose != nil {
				s.Notice = func(n node.Notice) {
					fmt.Fprintf(c.Config.Verbose, "%v %d: %v\n", n.Role, n.Node, n.Event)
				}
			}
			return s
		},
	})
	if err != nil {
		return err
	}
	if err := host.Listen(p.Socket); err != nil {
		host.Close()
		return err
	}
	p.Follow(p.Name, here{host})
	return nil
}

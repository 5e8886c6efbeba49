package replica

import (
	"math"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// lookalike is a plain client that submits one value in the form of a command.
type lookalike struct{ sent bool }

func (s *lookalike) Fill(_ paxos.Time, c *client.Client) {
	s.sent = s.sent || c.Submit(0, []byte{kindCommand, 'x'})
}
func (*lookalike) Done(paxos.Time, *client.Outcome) {}
func (*lookalike) Deadline() paxos.Time             { return math.MaxInt64 }

func TestPlainClient(t *testing.T) {
	d := newDurable(t)
	plain := cluster.NewNode(4, cluster.Client)
	port, err := cluster.FreePorts(1)
	must(t, err)
	plain.IP, plain.Port = d.file.Nodes[0].IP, port
	d.file.Nodes = append(d.file.Nodes, plain)
	l := startLedgers(d)
	p, err := node.Open(node.Spec{File: d.file, Nodes: []uint16{4}, Core: node.CoreOfFile,
		Client: &node.ClientSpec{Source: &lookalike{}, Sessions: 1, Outstanding: 1, MaxValue: 2}})
	must(t, err)
	defer p.Close()
	ended := make(chan error)
	go func() { ended <- p.Run() }()
	defer func() {
		p.Stop()
		must(t, <-ended)
	}()
	until(t, "the value is ignored", func() bool {
		l.check()
		return d.replicas[0].applier.ignored.Load() == 1
	})
}

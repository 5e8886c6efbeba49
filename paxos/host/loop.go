package host

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/delivery"
	"wirepaxos/paxos/node"
)

// Loop is the nodes of one endpoint in one group.
type Loop struct {
	Spec    node.Spec
	Process *node.Process // once it is open

	// Answers has the program's own request handlers. It may be nil.
	Answers map[string]control.Answer
	// Status adds the application's metrics and health warnings to each status. It may be nil.
	Status func(*control.Status)
	// CatchUp is that of node.AnswerBackup, for a host of one loop. It may be nil.
	CatchUp func(context.Context) error

	log *delivery.Writer // nil: no log is published
}

// Loops returns a Loop for each endpoint of the nodes that a Spec names. Only TransportMem can have
// several. Their Spec.Links then connect them.
func Loops(s node.Spec) ([]*Loop, error) {
	if s.File.Transport != cluster.TransportMem {
		return []*Loop{{Spec: s}}, nil
	}
	ends, links, err := joinInMemory(s.File, s.Nodes)
	if err != nil {
		return nil, err
	}
	loops := make([]*Loop, len(ends))
	for i := range ends {
		s.Nodes, s.Links = ends[i], links[i]
		loops[i] = &Loop{Spec: s}
	}
	return loops, nil
}

// Publish has the first learner of the first loop of each group publish its log. Where there are
// several groups, the names of their logs end in -g and the group's id. Open and Close do the rest.
func Publish(loops []*Loop, log delivery.Config) (err error) {
	groups := map[uint16]*Loop{}
	for _, l := range slices.Backward(loops) {
		groups[l.Spec.File.Group] = l
	}
	for group, l := range groups {
		named := log
		if len(groups) > 1 {
			named.Name += fmt.Sprintf("-g%d", group)
		}
		l.log, err = delivery.Publish(named, &l.Spec)
		if err != nil {
			closeLogs(loops)
			return err
		}
	}
	return nil
}

func closeLogs(loops []*Loop) {
	for _, l := range loops {
		if l.log != nil {
			_ = l.log.Close() // the process ends
			l.log = nil
		}
	}
}

// joinInMemory groups nodes by endpoint and connects each pair of endpoints by a ring. links[i] has
// the ports of endpoint i, by the key of the peer.
func joinInMemory(f *cluster.File, ids []uint16) (ends [][]uint16,
	links []map[string]dataplane.Port, err error) {
	var keys []string
	for _, id := range ids {
		e, err := f.EndpointOf(id)
		if err != nil {
			return nil, nil, err
		}
		at := slices.Index(keys, e.Key)
		if at < 0 {
			at = len(keys)
			keys, ends = append(keys, e.Key), append(ends, nil)
		}
		ends[at] = append(ends[at], id)
	}
	links, err = node.Join(f, keys)
	return ends, links, err
}

func (l *Loop) answers() map[string]control.Answer {
	p := l.Process
	all := map[string]control.Answer{
		"status":    control.NoWords(func() (any, error) { return l.status() }),
		"usage":     control.NoWords(func() (any, error) { return p.Usage() }),
		"reload":    control.NoWords(func() (any, error) { return struct{}{}, p.ReloadKeys() }),
		"handover":  p.AnswerHandover,
		"members":   p.AnswerMembers,
		"verify":    p.AnswerVerify,
		"trust-log": control.NoWords(p.AnswerTrust),
	}
	maps.Copy(all, l.Answers)
	return all
}

func (l *Loop) status() (*control.Status, error) {
	s, err := l.Process.Status()
	if err == nil && l.log != nil && l.log.Trouble() != "" {
		s.Trouble = append(s.Trouble, l.log.Trouble())
	}
	if err == nil && l.Status != nil {
		l.Status(s)
	}
	return s, err
}

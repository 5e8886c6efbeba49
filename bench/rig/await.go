package rig

import (
	"fmt"
	"strings"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
)

// A majority serves while the link of another node still resets for its XDP program. So a sweep
// begins with a load that only opens its sessions, and waits until every node answers a survey.
// Nothing is decided meanwhile, so a late node has nothing to catch up with.

// withoutValues returns a load that submits nothing while it is held.
func (l Load) withoutValues() Load {
	l.Warmup = 0
	return l
}

// awaitNodes begins the first load once all nodes answer, and the right one leads. After Load.Ready
// it begins without that, and the result warns of silent nodes.
func (c *clients) awaitNodes() error {
	var missing []string
	for _, l := range c.loops {
		if l.began == 0 {
			return nil
		}
		if dataplane.Now() < l.began+int64(c.cfg.Load.Ready) {
			missing = append(missing, l.missing(paxos.NodeID(c.cfg.Leader))...)
		}
	}
	first, progress := c.cfg.Load, c.cfg.Progress
	if s := c.cfg.Sweep; s != nil {
		first, progress = s.next(), s.Progress
	}
	if missing == nil {
		c.awaitsNodes = false
		return c.nextStep(first)
	}
	if text := strings.Join(missing, ", "); text != c.awaited && progress != nil {
		c.awaited = text
		fmt.Fprintf(progress, "Waiting up to %g s (--ready) for %s.\n", c.cfg.Load.Ready.Seconds(),
			text)
	}
	return nil
}

// missing names what the client still waits for. leader is the node that shall lead, or 0.
func (l *clientLoop) missing(leader paxos.NodeID) []string {
	answers := l.survey().answers
	if answers[l.id] == nil { // the loop has ended
		return nil
	}
	var silent []string
	for id := range paxos.NodeID(paxos.MaxNodes) {
		if l.names[id] != "" && answers[id] == nil {
			silent = append(silent, l.names[id])
		}
	}
	switch s := answers[leader]; {
	case silent != nil:
		return []string{"an answer of " + strings.Join(silent, ", ")}
	case s != nil && s.Ballot == 0:
		return []string{l.names[leader] + " to lead"}
	}
	return nil
}

package node

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"sync/atomic"

	"wirepaxos/dataplane"
	"wirepaxos/internal/logs"
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/node/internal/transport"
	"wirepaxos/paxos/wal"
)

// Of two processes of one node, the one whose log is behind yields: it cuts its roles off, and
// marks its state directory, so that it does not get the other's place at a later restart. The
// transport finds such pairs. PROTOCOL.md, "Duplicates".

// minDuplicateNs is the minimum time for which a duplicate counts after it was last seen.
const minDuplicateNs = 5e9

// duplicates is the loop's state of the nodes that run twice.
type duplicates struct {
	due  paxos.Time // of tickDuplicates
	seen [paxos.MaxNodes]sighting

	untold  paxos.NodeSet // are yet to be logged
	tell    *wal.Work
	telling transport.Duplicate // the loop does not touch it while tell runs

	// These are about the first local acceptor, which speaks for the process.
	hadVote   bool        // in this run
	confirmed bool        // it has passed a rollback check
	yielded   atomic.Bool // the manual calls that fenced; Node.fenced is another mechanism
	why       error       // the exclusion of a process that has yielded
	mark      *wal.Work   // nil: the mark is on disk
	probe     *diskProbe  // nil: it has no log
}

type sighting struct {
	transport.Duplicate
	until paxos.Time
}

// addDuplicates prepares the reports, and obeys the mark of an earlier run.
func (n *Node) addDuplicates(c *Config) error {
	d, name := &n.duplicates, fmt.Sprint("node ", c.Nodes[0])
	d.due = math.MaxInt64
	warn := logs.Warner(c.Log, c.Warn)
	d.tell = wal.NewWork(name, "cannot log", func() error {
		warn("%s", n.describeDuplicate(&d.telling))
		return nil
	})
	if len(n.roles.acceptors) == 0 {
		return nil
	}
	state := n.roles.acceptors[0].state
	d.hadVote = n.roles.acceptors[0].Seat() != 0
	d.why = yieldedError(name, state)
	if n.roles.acceptors[0].durable != nil {
		d.probe = newDiskProbe(name, state, n.disk.startWrite)
	}
	d.mark = wal.NewWork(name, "cannot mark its state directory as a copy", func() error {
		return state.Replace(storage.YieldedFile, func(w io.Writer) error {
			_, err := fmt.Fprintln(w, d.why)
			return err
		})
	})
	file, err := state.Open(storage.YieldedFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	d.mark = nil
	n.yield()
	c.warn("%v", d.why)
	return file.Close()
}

func yieldedError(name string, state *statedir.State) error {
	return fmt.Errorf("%s serves nothing, since it is a copy: another process has run as %[1]s at "+
		"the same time, with a log at least as new. Stop this process. To let it replace the "+
		"other, stop both, and start it with an empty state directory while a majority of the "+
		"other nodes serves. If it is no copy, but has the node's only disk, stop both, delete "+
		`%s, and start it again. Without a majority, see "WirepaxosDuplicateNode" in the runbook`,
		name,
		filepath.Join(state.Dir(), state.Base()+"."+storage.YieldedFile))
}

// standing returns the present state of the acceptor that speaks for the process.
func (n *Node) standing() transport.Standing {
	d := &n.duplicates
	if len(n.roles.acceptors) == 0 || d.yielded.Load() {
		return transport.Standing{Yielded: d.yielded.Load()}
	}
	r := n.roles.acceptors[0]
	n.noteConfirmed()
	return transport.Standing{JoinEpoch: r.Seat(), Promised: r.Promised(), High: r.High(),
		Confirmed: d.confirmed}
}

// noteConfirmed records a rollback check that has passed, since the acceptor may begin another.
func (n *Node) noteConfirmed() {
	if len(n.roles.acceptors) > 0 && !n.roles.acceptors[0].Asks() {
		n.duplicates.confirmed = true
	}
}

// answerChallenge returns the standing for the response to a challenge. The disk of this process
// may have moved to the other one, so it claims a vote only if it has just written that disk (B1).
func (n *Node) answerChallenge() transport.Standing {
	s, probe := n.standing(), n.duplicates.probe
	if s.JoinEpoch != 0 && probe != nil && !probe.works(n.now, n.leaderTimeout/4) {
		return transport.Standing{}
	}
	return s
}

// mayYield reports whether the process gives way to one that is ahead of it (B2).
func (n *Node) mayYield(own transport.Standing, found *transport.Duplicate) bool {
	if own.JoinEpoch == 0 {
		// A process that has started without a vote has no old votes to bring back. It may be a
		// replacement that was started early, so it waits for its turn.
		return n.duplicates.hadVote && !own.Yielded
	}
	// A voter stays while it is heard: copies of several nodes can get ahead among themselves.
	acceptor := n.roles.acceptors[0]
	members := acceptor.Members()
	backers := n.backers(&members)
	isVoter := own.Confirmed && backers.Has(acceptor.node)
	isIgnored := found.Heard != (dataplane.Addr{})
	return !isVoter || (isIgnored && backers.Len() < paxos.Quorum(members.Size()))
}

// backers returns the voters that listen to this process, and its own. Each counts only under the
// join epoch that the membership gives it: a process that was replaced or restored backs nobody.
func (n *Node) backers(members *paxos.Membership) (backers paxos.NodeSet) {
	for _, v := range members.Voters() {
		if v.Now && n.net.Listens(v.Node, v.Seat, n.now-n.leaderSilence()) {
			backers |= paxos.SetOf(v.Node)
		}
	}
	return backers
}

// isBehind reports whether a process is behind another one of its node (B2). No two
// processes are behind each other.
func isBehind(own, other transport.Standing) bool {
	switch {
	case own.JoinEpoch != other.JoinEpoch || own.JoinEpoch == 0:
		return own.JoinEpoch < other.JoinEpoch
	case own.Promised == other.Promised && own.High == other.High:
		return other.Confirmed && !own.Confirmed
	}
	return own.Promised <= other.Promised && own.High <= other.High
}

// noteDuplicate handles the transport's report that a node runs twice.
func (n *Node) noteDuplicate(found transport.Duplicate) {
	d := &n.duplicates
	s := &d.seen[found.Node]
	hasJustYielded := found.Other.Yielded && !s.Other.Yielded
	isNews := n.now >= s.until || hasJustYielded
	*s = sighting{found, n.now + max(minDuplicateNs, n.leaderSilence())}
	own := n.standing()
	if n.here.Has(found.Node) && n.mayYield(own, &found) && isBehind(own, found.Other) {
		n.yield()
		isNews = true
	}
	if isNews {
		d.untold |= paxos.SetOf(found.Node)
		d.due = 0
	}
}

// yield ends the service of the process for good. Its roles get no more messages, not even each
// other's, so its log stays as it is.
func (n *Node) yield() {
	n.duplicates.yielded.Store(true)
	n.audible = 0
	for _, s := range n.roles.all {
		s.inbox = s.inbox[:0]
	}
	n.tellExclusion()
}

// tellUnlessYielded passes on a notice of a role or of the health table. After the process has
// yielded, those would blame the other nodes for their silence.
func (n *Node) tellUnlessYielded(notice Notice) {
	if !n.duplicates.yielded.Load() {
		n.hooks.notice(notice)
	}
}

// tickDuplicates writes the mark and the log lines, off the loop.
func (n *Node) tickDuplicates() {
	d := &n.duplicates
	if d.yielded.Load() && d.mark != nil && d.mark.Poll(n.now, n.disk.startWrite) {
		d.mark = nil
	}
	d.tell.Ended(n.now)
	if d.untold != 0 && d.tell.Idle(n.now) {
		d.telling = d.seen[d.untold.Least()].Duplicate
		d.untold &= d.untold - 1
		d.tell.Begin(n.disk.startWrite)
	}
	d.due = math.MaxInt64
	unmarked := d.yielded.Load() && d.mark != nil
	if unmarked || d.untold != 0 {
		d.due = n.now + wal.RetryWork
	}
}

// describeDuplicate returns the health warning about a duplicate. It calls a process a copy only if
// that one has yielded: one that is merely ignored may have the node's only disk. Any goroutine may
// call it.
func (n *Node) describeDuplicate(d *transport.Duplicate) string {
	const advice = `see "WirepaxosDuplicateNode" in the runbook`
	switch none := (dataplane.Addr{}); {
	case !n.here.Has(d.Node):
		return fmt.Sprintf("node %d runs twice: at %v, and at %v, which is ignored. Stop one of "+
			"them: %s", d.Node, d.Heard, d.Ignored, advice)
	case n.duplicates.yielded.Load():
		return fmt.Sprintf("%v. The other process is at %v", n.duplicates.why,
			cmp.Or(d.Heard, d.Ignored))
	case d.Other.Yielded:
		return fmt.Sprintf("node %d runs twice: here, and as a copy at %v, which is ignored. Stop "+
			"the copy: %s", d.Node, cmp.Or(d.Heard, d.Ignored), advice)
	case d.Heard == none:
		return fmt.Sprintf("node %d runs twice: here, and at %v, which is ignored as long as this "+
			"process answers. Stop one of them: %s", d.Node, d.Ignored, advice)
	}
	return fmt.Sprintf("node %d runs twice, and its peers ignore this process as long as the one "+
		"at %v answers. Stop one of them: %s", d.Node, d.Heard, advice)
}

// addDuplicatesTo adds the nodes that run twice to the verdict.
func (n *Node) addDuplicatesTo(now paxos.Time, h *control.ClusterHealth) {
	for id := range n.duplicates.seen {
		s := &n.duplicates.seen[id]
		if now >= s.until || n.exclusion() != nil {
			continue
		}
		h.Verdict = max(h.Verdict, control.Degraded)
		if !n.here.Has(s.Node) { // the link to that node has a health warning
			continue
		}
		if s.Heard != (dataplane.Addr{}) { // it gets no reports, so the other causes are wrong
			h.Causes = nil
		}
		h.Causes = append(h.Causes, n.describeDuplicate(&s.Duplicate))
	}
}

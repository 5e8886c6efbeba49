package roster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/node/internal/transport"
)

// Members that lose their disks and reach no peer may bootstrap a second cluster. When the first
// cluster reaches one of them, it claims that node. The node tells its peers, and they all stop
// serving until an operator has decided between the two clusters. PROTOCOL.md, F8. Two clusters
// that meet in any other way only warn (F9).

// claimEnding is the extension of the file that stores the answer that claimed this node.
const claimEnding = "claimed"

// byOrigin is the last line of that file. Release 0.5.0 wrote none, and also marked healthy nodes.
const byOrigin = "by origin\n"

// conflictLogInterval is the minimum time between two log lines about other clusters.
const conflictLogInterval = 600e9

// mayBringClaim reports whether to ask an unknown member of some cluster which cluster that is.
// Each sender is asked once in a round, because a node that joins or has left needs its answers.
func (m *Tracker) mayBringClaim(h bootstrap.Header, v *View) bool {
	return v.status.ID != 0 && h.Roster != 0 && h.Owner == 0 && h.From < paxos.MaxNodes &&
		!m.askedBack.Has(h.From)
}

// askWhose sends that question. It names no roster, since a node with an earlier one would only ask
// back in turn.
func (m *Tracker) askWhose(h bootstrap.Header, v *View) {
	m.askedBack |= paxos.SetOf(h.From)
	q := m.question(h.From, v)
	q.Roster = 0
	m.net.ReplyBootstrap(q, nil)
}

// takeForeign handles the answer of a node of another cluster.
func (m *Tracker) takeForeign(in *transport.Input, v *View) {
	if v.status.ID == 0 || in.Header.Leadership == bootstrap.Claimed {
		return
	}
	if m.claims.Take(m.now, &v.status, in.Header, in.Data) && in.Unknown {
		m.noteClaim(in.Data)
		return
	}
	m.report.Ended(m.now)
	if a := m.claims.Conflict(m.now); a != nil && m.now >= m.reportAt && m.report.Idle(m.now) {
		m.conflict, m.reportAt = *a, m.now+conflictLogInterval
		m.report.Begin(m.config.Start)
	}
}

// logConflict runs off the loop.
func (m *Tracker) logConflict() error {
	m.config.Warn("%s", m.view.Load().status.DescribeConflict(&m.conflict))
	return nil
}

// Conflict returns a health warning while another cluster shares an address with this one (F9), or
// else "".
func (m *Tracker) Conflict(now paxos.Time) string {
	if m == nil || m.claims.Conflict(now) == nil {
		return ""
	}
	return m.view.Load().status.DescribeConflict(m.claims.Conflict(now))
}

// HasRival reports whether such a cluster has the same past as this one.
func (m *Tracker) HasRival(now paxos.Time) bool { return m != nil && m.claims.HasRival(now) }

// noteClaim has Tick end the node's service.
func (m *Tracker) noteClaim(answer []byte) {
	m.claimHeard, m.due = append(m.claimHeard[:0], answer...), 0
}

// answerClaimed tells a member of this cluster that the first cluster has claimed this node.
func (m *Tracker) answerClaimed(h bootstrap.Header, v *View) {
	if !h.Answer && h.Owner == 0 && v.status.Lists(uint16(h.From)) {
		reply := h.Reply()
		reply.Leadership = bootstrap.Claimed
		m.net.ReplyBootstrap(reply, v.file.Charter)
	}
}

// claimedBy returns a copy of the view for a node whose cluster is a second one. answer is that of
// a member of the first cluster, or of a peer that knows of it.
func (v *View) claimedBy(answer []byte, state *statedir.State) *View {
	a, _ := bootstrap.Parse(answer) // a damaged file leaves zeros in the text
	sender := fmt.Sprintf("node %d (%s)", a.ID, a.Node(a.ID).Address)
	why := fmt.Sprintf("this node's address belongs to cluster 0x%016x, which is older, as its %s "+
		"says", a.Cluster, sender)
	if a.Cluster == v.status.Cluster {
		why = sender + " says so"
	}
	next := *v
	next.claim = answer
	next.exclusion = fmt.Errorf("node %d serves nothing, since its cluster 0x%016x is a second "+
		"one: %s. Keep the state directories of both clusters, since each has writes that the other "+
		"lacks, and choose one as in \"A second cluster\" in the runbook. If both are meant to "+
		"run, and only have the same host names, each needs its own key: see there too. The mark "+
		"is %s",
		v.status.ID, v.status.Cluster, why, claimPath(state))
	return &next
}

func claimPath(state *statedir.State) string {
	return filepath.Join(state.Dir(), state.Base()+"."+claimEnding)
}

// withKeptClaim returns the view of a starting node, claimed if it was in an earlier run. It checks
// a mark of release 0.5.0 again. If that mark only quotes a peer, the peer repeats a true claim.
func (v *View) withKeptClaim(state *statedir.State, warn func(string, ...any)) (*View, error) {
	file, err := state.Open(claimEnding)
	if errors.Is(err, fs.ErrNotExist) {
		return v, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	mark, err := io.ReadAll(io.LimitReader(file, int64(bootstrap.MaxStatus+len(byOrigin))))
	answer, checked := bytes.CutSuffix(mark, []byte(byOrigin))
	a, damage := bootstrap.Parse(answer)
	if err == nil && !checked && damage == nil && !v.status.IsSecondTo(&a) {
		warn("%s is ignored, and may be deleted: an earlier release wrote it, and it does not "+
			"prove that this cluster is a second one", claimPath(state))
		return v, nil
	}
	return v.claimedBy(answer, state), err
}

func keepClaim(state *statedir.State, answer []byte) error {
	return state.Replace(claimEnding, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "%s%s", answer, byOrigin)
		return err
	})
}

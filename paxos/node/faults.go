package node

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/health"
	"wirepaxos/paxos/wal"
)

// A node's health is decided once, by the tables of faults_table.go. The health warnings
// (Status.Trouble), readiness (ready.go) and the state in the health reports (reports.go) are views
// of the faults that hold.
//
// To add a fault, add one row to the table of its role. The row has the condition and the text, and
// says which views show it. Lines appear in the order of the rows. The condition runs on the loop,
// so a fault that takes a system call to find belongs into Process.explain instead. Warnings
// about the counters of a status, which decide nothing, are in control.Trouble.

// faultKind is a row of a table. Its zero values keep the fault out of a view.
type faultKind struct {
	// holds is the condition. If the row has a state, it must not allocate or lock.
	holds func(subject) bool
	// text says what is wrong, where, and what to do.
	text func(subject) string
	// write replaces both for a fault that is the failure of a background write. It may return nil.
	write func(subject) *wal.Work
	// each replaces holds for a fault that can hold for several other nodes: see subject.other.
	each func(subject) []paxos.NodeID

	warns  func(subject) warning
	ready  readiness
	reason func(subject) string // the line of an unready role; nil: text
	state  health.State

	// isStep marks a condition on the way to serving. The steps of a table are like the cases of a
	// switch: only the first that holds is a fault.
	isStep bool
	// lacksSpace reports whether a full disk is the cause. A row with write needs none.
	lacksSpace func(subject) bool
}

// warning is the place of a fault among the health warnings.
type warning uint8

const (
	noWarning warning = iota
	ownWarning
	effectWarning // a fault of another member may be the cause: see control.Status.Effects
)

func always(subject) warning   { return ownWarning }
func asEffect(subject) warning { return effectWarning }

// readiness is what a fault means for Node.Unready.
type readiness uint8

const (
	staysReady      readiness = iota
	unready                   // the role cannot serve
	acceptorUnready           // an acceptor cannot serve; the other roles can
	explainsUnready           // it is listed if an earlier fault has made the role unready
)

// subject is what the rows of a table look at.
type subject struct {
	*localRole // nil in nodeFaults
	n          *Node
	now        paxos.Time
	disk       diskFault    // of the role's log
	logHealth  *wal.Stats   // has the details of disk; nil in the loop's view, which has no texts
	other      paxos.NodeID // one of faultKind.each
}

// subjectOf reads the present health of a role's log, which takes a lock.
func (n *Node) subjectOf(r *localRole, now paxos.Time) subject {
	s := subject{localRole: r, n: n, now: now}
	if log := r.log(); log != nil {
		stats := log.WAL.Health(now)
		s.logHealth = &stats
		s.disk = diskFaultOf(&stats)
	}
	return s
}

// fault is a row that holds for a subject.
type fault struct {
	row *faultKind
	subject
}

// roleFaults returns the table of a role. storageFaults applies to all roles.
func roleFaults(kind cluster.Roles) []faultKind {
	switch kind {
	case cluster.Client:
		return clientFaults
	case cluster.Proposer:
		return proposerFaults
	case cluster.Acceptor:
		return acceptorFaults
	}
	return learnerFaults
}

// faults returns the rows of the tables that hold.
func (s subject) faults(tables ...[]faultKind) (list []fault) {
	for _, table := range tables {
		list = s.appendFaults(list, table, func(*faultKind) bool { return true })
	}
	return list
}

// appendFaults appends the rows of a table that are wanted and hold.
func (s subject) appendFaults(list []fault, table []faultKind,
	wanted func(*faultKind) bool) []fault {
	hasStep := false
	for i := range table {
		k := &table[i]
		switch {
		case !wanted(k), k.isStep && hasStep:
		case k.each != nil:
			for _, id := range k.each(s) {
				f := fault{k, s}
				f.other = id
				list = append(list, f)
			}
		case k.holdsFor(s):
			list = append(list, fault{k, s})
			hasStep = hasStep || k.isStep
		}
	}
	return list
}

func (k *faultKind) holdsFor(s subject) bool {
	if k.write == nil {
		return k.holds(s)
	}
	w := k.write(s)
	return w != nil && w.Err() != nil
}

func (f fault) String() string {
	if f.row.write != nil {
		return f.row.write(f.subject).Trouble()
	}
	return f.row.text(f.subject)
}

func (f fault) warning() warning {
	if f.row.warns == nil {
		return noWarning
	}
	return f.row.warns(f.subject)
}

// isFullDisk reports whether a full disk is the cause of the fault.
func (f fault) isFullDisk() bool {
	if f.row.write != nil {
		return f.row.write(f.subject).LacksSpace()
	}
	return f.row.lacksSpace != nil && f.row.lacksSpace(f.subject)
}

// worstState returns the worst state among the faults of a table. This is the loop's view: it
// evaluates only the rows that have a state, and does not allocate.
func (s subject) worstState(table []faultKind) health.State {
	var memory [8]fault
	hasState := func(k *faultKind) bool { return k.state != health.OK }
	worst := health.OK
	for _, f := range s.appendFaults(memory[:0], table, hasState) {
		worst = max(worst, f.row.state)
	}
	return worst
}

// warnings returns the faults that are health warnings: the node's own, and those that may follow
// from a fault of another member.
func (n *Node) warnings(now paxos.Time) (own, effects []fault) {
	var all []fault
	for _, r := range n.roles.all {
		all = append(all, n.subjectOf(r, now).faults(storageFaults, roleFaults(r.kind))...)
	}
	all = append(all, subject{n: n, now: now}.faults(nodeFaults)...)
	for _, f := range all {
		switch f.warning() {
		case ownWarning:
			own = append(own, f)
		case effectWarning:
			effects = append(effects, f)
		}
	}
	return own, effects
}

// warningTexts returns the texts of the faults that are health warnings.
func warningTexts(list []fault) (texts []string) {
	for _, f := range list {
		if f.warning() != noWarning {
			texts = append(texts, f.String())
		}
	}
	return texts
}

// fullDisk returns the first health warning whose cause is a full disk, or "".
func (n *Node) fullDisk(now paxos.Time) string {
	if n.exclusion() != nil { // it explains all else
		return ""
	}
	own, effects := n.warnings(now)
	for _, f := range append(own, effects...) {
		if f.isFullDisk() {
			return f.String()
		}
	}
	return ""
}

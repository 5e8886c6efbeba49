// Package guarantee says what docs/guarantees.md promises at a moment of a simulated history.
//
// The simulator tells a Model what its steps did: which processes run, with which directories, and
// who reaches whom. It also tells it each vote and each delivered membership, so that the model
// knows which directory holds a member's newest votes, and who leads. Advance then decides whether
// the history is still inside the promise, and Owed lists the processes that must serve.
//
// The model imports nothing of the product. It sees which messages arrive, but never which process
// is fenced, or what a status says. Where the steps leave that open, it promises nothing. Each such
// exemption is a row of the page, and no wider than that row.
package guarantee

import "slices"

// Network is the reachability of machines, which have the simulator's numbers.
type Network interface {
	// Linked reports whether frames pass between two machines in both directions.
	Linked(a, b int) bool
	// Finds reports whether a member's name leads from one machine to another.
	Finds(from, member, to int) bool
	// Named returns the machines to which any name may lead from a machine.
	Named(from int) []int
}

// Voter is a member under one join epoch.
type Voter struct{ Member, JoinEpoch int }

// Directory is a state directory. A copy of the value is a backup.
type Directory struct {
	Voter      // JoinEpoch is 0 while it has no vote
	vote  int  // the number of its last vote
	twin  bool // it was started beside an equal directory

	recorded [maxMembers]int // by member: the number of the last vote that it has on its disk
	lostEnd  bool            // see LoseEnd
	fenced   bool            // see Fenced

	// Noticed says that it has run for long enough beside the member's valid directory. It must
	// never take that one's place.
	Noticed bool
	// Apart says that it has run among copies of a majority, which may have a log of their own.
	Apart bool
}

// Process is one start of a member.
type Process struct {
	Machine, Member int
	Directory       *Directory // nil: its disk has moved away
	Paused          bool
	Impaired        bool // its disk is full or hangs, or it has no free file descriptors
	Hangs           bool // its disk does
	Hidden          bool // no frame reaches its listed port, and its own come from another

	// IsSeen says that it has old votes, and has been running beside the valid directory for long
	// enough. Advance sets it.
	IsSeen bool

	// IsSeenWithoutVotes says the same of one that was started empty, or has lost its disk.
	IsSeenWithoutVotes bool

	hadVote   bool
	hasVoted  bool               // since its start
	epoch     int                // of the last membership that it has delivered
	voters    []Voter            // of that one
	isNew     bool               // Advance has not seen it yet
	heard     map[int]int        // by member: the number of the last vote that it has received
	settled   map[*Process]bool  // peers that it has found before any other process of their member
	awaited   map[*Process]int64 // settled peers that it is yet to hear, and their deadlines
	aims      map[int]aim        // by member
	met       map[*Process]bool  // peers whose votes have arrived since the two were last apart
	knows     map[int]bool       // machines to which a name has led it
	wasBeside bool               // it ran beside the valid directory at the last Advance
	besideNs  int64              // for how long, divided among the second processes of its member

	unrecorded []hearing // of the last RecordNs
}

// Model is the state of one history.
type Model struct {
	Network  Network
	Keyed    bool  // members follow each other to any address
	NoticeNs int64 // how long a copy must run beside its original to be noticed
	LeaveNs  int64 // how long a process may go on sending to an address that no longer answers

	// Left says why the history has left the promise; "": it is inside.
	Left string

	processes []*Process // in the order of their starts
	now       int64      // of the last Advance
	votes     int
	newest    map[Voter]int // the number of each voter's last vote
	epoch     int
	voters    []Voter
	former    []Voter  // of the previous membership
	minQuorum int      // of all memberships so far
	leader    *Process // it has got a vote for the highest ballot so far, and may have ended
	ballot    uint64
}

// The ways to leave the promise. Each is a row of "Faults that it does not survive".
const (
	LostMajority   = "a majority has lost its disks"
	UnseenRestore  = "a backup runs, and no node that it reaches remembers the later votes"
	SplitCopies    = "two copies of a directory run, and a member may follow either"
	CopiedMajority = "copies of a majority reach a node that remembers no vote that they lack"
)

// Start records that a process has started.
func (m *Model) Start(machine int, d *Directory) *Process {
	p := &Process{Machine: machine, Member: d.Member, Directory: d, isNew: true,
		heard: map[int]int{}, settled: map[*Process]bool{}, met: map[*Process]bool{},
		knows: map[int]bool{}, awaited: map[*Process]int64{}, aims: map[int]aim{}}
	m.processes = append(m.processes, p)
	return p
}

// End records that a process has ended.
func (m *Model) End(p *Process) {
	m.processes = slices.DeleteFunc(m.processes, func(other *Process) bool { return other == p })
}

// SetJoinEpoch records the join epoch under which a process's directory votes, or 0.
func (m *Model) SetJoinEpoch(p *Process, epoch int) {
	p.hadVote = p.hadVote || epoch != 0
	if d := p.Directory; d != nil && d.JoinEpoch != epoch {
		d.JoinEpoch, d.vote = epoch, 0
		d.lostEnd = false
	}
}

// Voted records a promise or vote of a process, or another record that it acknowledges. That makes
// its directory the valid one, unless a voter remembers a vote that it lacks. Then none is valid.
func (m *Model) Voted(p *Process) {
	p.hasVoted = true
	d := p.Directory
	if d == nil || d.Apart {
		return
	}
	if m.newest == nil {
		m.newest = map[Voter]int{}
	}
	isRefused := slices.ContainsFunc(m.processes, func(q *Process) bool { return m.refuses(q, p) })
	m.votes++
	m.newest[d.Voter] = m.votes
	if isRefused {
		return
	}
	d.vote, d.twin = m.votes, false
	d.lostEnd = false
}

// Heard records that a process has received the last promise or vote of another.
func (m *Model) Heard(p, from *Process) {
	if d := from.Directory; d != nil {
		p.heard[d.Member] = max(p.heard[d.Member], d.vote)
	}
	p.met[from] = true
}

// Led records that an acceptor has voted for a proposal of a process.
func (m *Model) Led(p *Process, ballot uint64) {
	if ballot >= m.ballot && !p.isApart() {
		m.leader, m.ballot = p, ballot
	}
}

// Delivered records the last membership that a process has delivered, and the one before it.
func (m *Model) Delivered(p *Process, epoch int, voters, former []Voter) {
	p.epoch, p.voters = epoch, voters
	if epoch <= m.epoch || p.isApart() {
		return
	}
	m.epoch = epoch
	m.voters, m.former = voters, former
	if m.minQuorum == 0 || quorum(voters) < m.minQuorum {
		m.minQuorum = quorum(voters)
	}
}

// Voters returns the latest membership.
func (m *Model) Voters() []Voter { return m.voters }

func quorum(voters []Voter) int { return len(voters)/2 + 1 }

// IsValid reports whether a directory holds the newest votes of a present voter. d may be nil.
func (m *Model) IsValid(d *Directory) bool {
	return m.isComplete(d) && slices.Contains(m.voters, d.Voter)
}

// IsRetired reports whether a directory alone holds all votes of a voter that has been replaced.
// It is no copy: nobody else has voted under its join epoch.
func (m *Model) IsRetired(d *Directory) bool { return m.isComplete(d) && !m.IsValid(d) }

// isComplete reports whether a directory holds all votes of its join epoch, which may have ended.
func (m *Model) isComplete(d *Directory) bool {
	return d != nil && d.JoinEpoch != 0 && !d.Apart && !d.twin && d.vote == m.newest[d.Voter]
}

// original returns the first process that runs with a member's valid directory, or nil.
func (m *Model) original(member int) *Process {
	for _, p := range m.processes {
		if p.Member == member && m.IsValid(p.Directory) {
			return p
		}
	}
	return nil
}

func (p *Process) isNoticed() bool { return p.Directory != nil && p.Directory.Noticed }
func (p *Process) isApart() bool   { return p.Directory != nil && p.Directory.Apart }

// hasVotes reports whether a process has votes, new or old, that may come to count.
func (p *Process) hasVotes() bool {
	return p.Directory != nil && p.Directory.JoinEpoch != 0 && !p.Directory.Noticed
}

// isStale reports whether a process lacks votes of its own join epoch.
func (m *Model) isStale(p *Process) bool { return p.hasVotes() && !m.isComplete(p.Directory) }

package node

import (
	"context"
	"io"
	"time"

	"wirepaxos/internal/dataplane/capture"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/recovery"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/transfer"
	"wirepaxos/paxos/wal"
)

// The public names of internal packages. Fields and methods are documented at the definitions, for
// example `go doc wirepaxos/paxos/internal/shell/recovery.StateDirs`.

type (
	// Sizes are the capacities of a node's queues and buffers.
	Sizes = config.Sizes
	// StateDirs are the state directories that disaster recovery reads, and its options.
	StateDirs = recovery.StateDirs
	// History says how much of the old cluster's log disaster recovery has preserved.
	History = recovery.History
)

// UsualSizes returns the default sizes.
func UsualSizes() Sizes { return config.DefaultSizes() }

// MTU returns the frame payload size that the file sets, or the default.
func MTU(f *cluster.File) int { return config.MTU(f) }

// LogBase returns the prefix of the names of a log's files.
func LogBase(s *cluster.State, role cluster.Roles) string { return storage.LogBase(s, role) }

// HostDirs returns state directories on the host's file system.
func HostDirs(names []string) *StateDirs { return recovery.HostDirs(names) }

// BeginAnew is disaster recovery: it forces a new cluster and makes f its file. Without dirs the
// new cluster is empty. Otherwise it starts from the old cluster's state in dirs, and output gets a
// report: what was found, what may be lost, and what to do next. On an error f and the directories
// are unchanged.
func BeginAnew(f *cluster.File, id uint64, dirs []string, output io.Writer) error {
	if len(dirs) == 0 {
		f.Cluster = id
		f.First = 0
		f.Firsts = nil
		return nil
	}
	_, err := HostDirs(dirs).BeginAnew(f, id, output)
	return err
}

// These names have moved to other public packages, and remain for compatibility.

type (
	// Deprecated: use control.Answer.
	Answer = control.Answer
	// Deprecated: use control.Stream.
	Stream = control.Stream
	// Deprecated: use control.Control.
	Control = control.Control
	// Deprecated: use control.GroupAnswers.
	GroupAnswers = control.GroupAnswers
	// Deprecated: use control.ProcessAnswer.
	ProcessAnswer = control.ProcessAnswer
	// Deprecated: use control.MembersAnswer.
	MembersAnswer = control.MembersAnswer
	// Deprecated: use control.Handover.
	Handover = control.Handover

	// Deprecated: use wal.Work.
	StateWrite = wal.Work
	// Deprecated: use transfer.Scratch.
	Scratch = transfer.Scratch

	// Deprecated: use control.Status.
	Status = control.Status
	// Deprecated: use control.GCStatus.
	GCStatus = control.GCStatus
	// Deprecated: use control.PortStatus.
	PortStatus = control.PortStatus
	// Deprecated: use control.AcceptorStatus.
	AcceptorStatus = control.AcceptorStatus
	// Deprecated: use control.LogStatus.
	LogStatus = control.LogStatus
	// Deprecated: use control.ProposerStatus.
	ProposerStatus = control.ProposerStatus
	// Deprecated: use control.LeadershipChange.
	LeadershipChange = control.LeadershipChange
	// Deprecated: use control.LearnerStatus.
	LearnerStatus = control.LearnerStatus
	// Deprecated: use control.ClientStatus.
	ClientStatus = control.ClientStatus
	// Deprecated: use control.SenderStatus.
	SenderStatus = control.SenderStatus
	// Deprecated: use control.SealStatus.
	SealStatus = control.SealStatus
	// Deprecated: use control.Counters.
	Counters = control.Counters
	// Deprecated: use control.Usage.
	Usage = control.Usage
	// Deprecated: use control.MembersStatus.
	MembersStatus = control.MembersStatus
	// Deprecated: use control.MemberStatus.
	MemberStatus = control.MemberStatus
	// Deprecated: use control.MemberState.
	MemberState = control.MemberState
)

// Deprecated: use those of package control.
const (
	MemberVotes  = control.MemberVotes
	MemberLost   = control.MemberLost
	MemberSpare  = control.MemberSpare
	MemberSilent = control.MemberSilent
)

// Deprecated: use control.NoWords.
func NoWords(f func() (any, error)) Answer { return control.NoWords(f) }

// Deprecated: use control.Listen.
func ListenControl(path string, answers map[string]Answer) (*Control, error) {
	return control.Listen(path, answers)
}

// Deprecated: use control.Ask.
func Ask(path, request string, reply any) error { return control.Ask(path, request, reply) }

// Deprecated: use control.AskAll.
func AskAll[T any](path, request string) ([]T, error) { return control.AskAll[T](path, request) }

// Deprecated: use control.ForGroup.
func ForGroup(request string, group uint16) string { return control.ForGroup(request, group) }

// Deprecated: use control.JoinAnswers.
func JoinAnswers(loops []GroupAnswers, one ...string) map[string]Answer {
	return control.JoinAnswers(loops, one...)
}

// Deprecated: use control.AskProcesses.
func AskProcesses(sockets []string, group uint16) []ProcessAnswer {
	return control.AskProcesses(sockets, group)
}

// Deprecated: use control.AskMembers.
func AskMembers(sockets []string, group uint16) (*MembersAnswer, error) {
	return control.AskMembers(sockets, group)
}

// Deprecated: use control.ChangeMembers.
func ChangeMembers(sockets []string, group uint16, leaves, joins string,
	tell func(string)) (*MembersAnswer, error) {
	return control.ChangeMembers(sockets, group, leaves, joins, tell)
}

// Deprecated: use control.PrintLeadership.
func PrintLeadership(to io.Writer, answers []ProcessAnswer) { control.PrintLeadership(to, answers) }

// Deprecated: use control.PrintMembers.
func PrintMembers(to io.Writer, m *MembersAnswer) { control.PrintMembers(to, m) }

// Deprecated: use control.PrintKeys.
func PrintKeys(to io.Writer, answers []ProcessAnswer) bool { return control.PrintKeys(to, answers) }

// Deprecated: use control.Span.
func Span(s float64) time.Duration { return control.Span(s) }

// Deprecated: use control.Capture.
func Capture(ctx context.Context, socket, file string, length time.Duration,
	o capture.Options) (capture.Count, error) {
	return control.Capture(ctx, socket, file, length, o)
}

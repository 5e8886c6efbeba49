package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/internal/alloctest"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/health"
	"wirepaxos/paxos/wal"
)

// A row that lacks a part would panic only when its fault occurs.
func TestRowsAreComplete(t *testing.T) {
	for name, table := range map[string][]faultKind{"node": nodeFaults, "storage": storageFaults,
		"client": clientFaults, "proposer": proposerFaults, "acceptor": acceptorFaults,
		"learner": learnerFaults} {
		for i, k := range table {
			conditions := slices.DeleteFunc([]bool{k.holds != nil, k.write != nil, k.each != nil},
				func(isSet bool) bool { return !isSet })
			needsText := k.warns != nil || k.ready != staysReady
			hasText := k.text != nil || k.write != nil
			switch {
			case len(conditions) != 1:
				t.Errorf("%s row %d has %d conditions", name, i, len(conditions))
			case needsText != hasText:
				t.Errorf("%s row %d needs a text: %v, has one: %v", name, i, needsText, hasText)
			case k.state > health.Unready:
				t.Errorf("%s row %d has a state that no report can carry", name, i)
			case !needsText && k.state == health.OK:
				t.Errorf("%s row %d is in no view", name, i)
			}
		}
	}
}

// failStateWrite makes the last state write of a role a failure.
func failStateWrite(t *testing.T, r *localRole, cause error) {
	t.Helper()
	r.stateWrite = wal.NewWork(fmt.Sprint(r.kind), "is stuck", func() error { return cause })
	if r.stateWrite.Poll(0, atOnce) {
		t.Fatal("the write has succeeded")
	}
}

// One row decides the warning, the readiness and the reported state.
func TestOneFaultInAllViews(t *testing.T) {
	for kind, staysReady := range map[cluster.Roles]bool{cluster.Acceptor: false,
		cluster.Proposer: true} {
		o := newOutage(t, 1, false)
		n := o.first.node
		i := slices.IndexFunc(n.roles.all, func(r *localRole) bool { return r.kind == kind })
		failStateWrite(t, n.roles.all[i], syscall.EIO)
		want := []string{fmt.Sprintf("%v is stuck: %v", kind, syscall.EIO)}
		s := o.status(o.first)
		if !slices.Equal(s.Trouble, want) {
			t.Errorf("the warnings are %q, want %q", s.Trouble, want)
		}
		if staysReady {
			want = nil
		}
		if !slices.Equal(s.Unready, want) {
			t.Errorf("%v: unready: %q, want %q", kind, s.Unready, want)
		}
		o.expect("degraded, 0 may fail: ok, not ready, ok", o.first)
		report := func() { n.ownReport(o.Now, n.nodes[0]) }
		if allocs := alloctest.PerRun(2, report); allocs != 0 {
			t.Errorf("%v: the report of a fault takes %v allocations", kind, allocs)
		}
	}
}

// An unready role names only the first step that it has not passed.
func TestOnlyTheFirstStepIsAFault(t *testing.T) {
	o := newOutage(t, 1, false)
	o.Stop(o.leader)
	o.Stop(o.second)
	o.Run(3000)
	o.first.node.roles.acceptors[0].Doubt()
	s := o.status(o.first)
	id := o.first.id
	want := []string{
		fmt.Sprintf("proposer %d knows no leader: most acceptors must run and vote", id),
		fmt.Sprintf("acceptor %d hears no leader", id),
		fmt.Sprintf("learner %d hears no leader", id),
	}
	if !slices.Equal(s.Unready, want) {
		t.Errorf("unready: %q, want %q", s.Unready, want)
	}
	if state := s.Health.Members[id-1].State; state != health.Doubtful.String() {
		t.Errorf("a step without a state hides the doubt: the state is %q", state)
	}
}

// The error decides whether a disk is full, and not its text.
func TestFullDiskIsFoundByItsError(t *testing.T) {
	for cause, isFull := range map[error]bool{
		fmt.Errorf("write: %w", syscall.ENOSPC): true,
		syscall.EDQUOT:                          true,
		syscall.EIO:                             false,
		errors.New("open /mnt/" + syscall.ENOSPC.Error() + ": permission denied"): false,
	} {
		r := newRig(t, rigFile(t), "m", nil)
		failStateWrite(t, r.roleOf(proposer4, cluster.Proposer), cause)
		if got := r.node.fullDisk(r.now); strings.HasSuffix(got, cause.Error()) != isFull {
			t.Errorf("%v: the full disk is %q", cause, got)
		}
	}
}

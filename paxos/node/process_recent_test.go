package node

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
)

// setCounters sets every uint64 in v, and gives each slice one element.
func setCounters(v reflect.Value, n uint64) {
	switch v.Kind() {
	case reflect.Uint64:
		v.SetUint(n)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			setCounters(v.Index(i), n)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() {
				setCounters(v.Field(i), n)
			}
		}
	}
}

// No counter of the status causes a warning once it stands still.
func TestEveryCounterWarningEnds(t *testing.T) {
	status := func(faults uint64) *control.Status {
		s := &control.Status{}
		setCounters(reflect.ValueOf(s).Elem(), faults)
		s.Ports[0].RxFrames = 0
		s.Keys, s.Senders[0].Differs = nil, true
		s.Loop.FIFOGivenBack = 0 // that lasts until a restart
		return s
	}
	var h faultHistory
	trouble := func(s *control.Status) []string {
		return control.Trouble(cluster.New(), "", h.recent(s))
	}
	all := len(trouble(status(1)))
	for i := range samplesKept {
		if got := trouble(status(1)); len(got) != all || all < 17 {
			t.Fatalf("after %d samples: %q", i, got)
		}
		h.add(status(1))
	}
	s := status(1)
	if got := trouble(s); len(got) != 0 || !reflect.DeepEqual(s, status(1)) {
		t.Errorf("warnings stay, or the status has lost its counters: %q", got)
	}
	if got := trouble(status(2)); len(got) != all {
		t.Errorf("after new faults: %q", got)
	}
}

// The peers change with the roster. Each is compared with its own sample, if it has one.
func TestWarningsFollowTheRoster(t *testing.T) {
	peer := func(id paxos.NodeID, forged uint64) control.SealStatus {
		s := control.SealStatus{Node: id}
		s.Forged = forged
		return s
	}
	var h faultHistory
	for range samplesKept {
		h.add(&control.Status{Seals: []control.SealStatus{peer(1, 7), peer(2, 5)}})
	}
	now := []control.SealStatus{peer(2, 5), peer(4, 5), peer(5, 0)}
	want := []control.SealStatus{peer(2, 0), peer(4, 5), peer(5, 0)}
	if got := h.recent(&control.Status{Seals: now}).Seals; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// A running process takes its samples without being asked, and its loop allocates nothing for them.
func TestWarningsOfAProcessEnd(t *testing.T) {
	s := newSite(t)
	s.writeKey(seal.Keys{seal.NewKey()})
	r := newRig(t, rigFile(t), "m", func(spec *Spec) { spec.KeyFile = s.key })
	r.node.Counters.Dropped[wire.DropSender] = 4711
	r.ports["b"].Counters().RxStrangers = 1
	r.roleOf(proposer4, cluster.Proposer).owner.proposer.Counters.Reborn = 4711
	r.roleOf(learner5, cluster.Learner).owner.learner.Counters.Reborn = 4711
	count := func(status *control.Status, err error) int {
		if err != nil {
			t.Fatal(err)
		}
		text := fmt.Sprint(status.Trouble)
		return strings.Count(text, "4711 ") + strings.Count(text, "unknown peers")
	}
	if n := count(r.statusHere()); n != 4 {
		t.Fatalf("%d warnings, want 4", n)
	}
	r.sampleFaults(func(read func()) error {
		if n := testing.AllocsPerRun(100, read); n != 0 {
			t.Errorf("a sample allocates %v objects on the loop", n)
		}
		return nil
	})
	r.dropInterval = time.Millisecond
	ended := make(chan error)
	go func() { ended <- r.Run() }()
	defer func() { r.Stop(); <-ended }()
	s.until("the warnings end", func() bool { return count(r.Status()) == 0 })
}

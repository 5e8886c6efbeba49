package node

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/node/internal/fakeport"
	"wirepaxos/paxos/seal"
)

// startForeign starts a node of cluster 0xf at its listed address.
func (w *internet) startForeign(id uint16, keys seal.Keys) *roamingHost {
	file := w.File
	own := w.Keys
	other := *w.File
	other.Cluster = 0xf
	w.File, w.Keys = &other, keys
	defer func() { w.File, w.Keys = file, own }()
	return w.start(w.disk(id), id)
}

// Both sides name a peer of another cluster, whichever has a key. The majority goes on.
func TestForeignPeerIsNamed(t *testing.T) {
	for i := range 4 {
		w := newInternet(t, uint64(i+1), i&1 != 0, cluster.LinkEthernet)
		h := w.startAll()
		w.awaitValues(h[1:4]...)
		w.Stop(h[3])
		logged := 0
		h[1].node.hooks.notice = func(n Notice) {
			if n.Event == (paxos.Event{Kind: paxos.EventForeign, Node: 3}) {
				logged++
			}
		}
		other := w.startForeign(3, []seal.Keys{nil, {seal.NewKey()}}[i/2])
		w.Await("all name the other side", func() bool {
			return w.link(h[1], 3).Foreign && w.link(h[2], 3).Foreign &&
				w.link(other, 1).Foreign && w.link(other, 2).Foreign
		})
		w.Run(300)
		w.awaitValues(h[1:3]...)
		text := fmt.Sprint(w.status(h[1]).Trouble)
		if logged != 1 || w.link(h[1], 2).Foreign ||
			!strings.Contains(text, "node 3 belongs to another cluster, 0x000000000000000f") {
			t.Errorf("logged %d times; warnings: %s", logged, text)
		}
		w.Stop(other)
		later := *w
		if later.Now += 10e9; later.link(h[1], 3).Foreign {
			t.Error("the warning outlasts the foreign node")
		}
		w.start(w.copyOf(h[3]), 3)
		w.Run(300)
		if w.link(h[1], 3).Foreign {
			t.Error("the warning outlasts the return of the right node")
		}
	}
}

// Two clusters on the same machines may see each other's multicast frames.
func TestLivePeerIsNotForeign(t *testing.T) {
	w := newInternet(t, 1, true, cluster.LinkEthernet)
	h := w.startAll()
	var writer paxos.FrameWriter
	frame := make([]byte, paxos.FrameHeaderSize)
	writer.Start(frame, paxos.FrameHeader{Cluster: 0xf, Sender: 9, Destination: 8})
	writer.Finish()
	isForeign := func() (ever bool) {
		for range 30 {
			h[2].Port.Inject(frame, fakeport.Addr(3))
			w.Run(50)
			ever = ever || w.link(h[2], 3).Foreign
		}
		return ever
	}
	if isForeign() {
		t.Error("a peer that answers counts as foreign")
	}
	w.Stop(h[3])
	if !isForeign() {
		t.Error("a foreign node with another id and group is not noticed")
	}
}

// recoverFrom runs one disaster recovery, by a file in the first machine's directory.
func (s *site) recoverFrom(file string, id uint64, keep uint16, machines ...int) error {
	var dirs []string
	for _, m := range machines {
		dirs = append(dirs, s.dir(m))
	}
	f, _, err := cluster.Load(filepath.Join(dirs[0], file))
	if err != nil {
		return err
	}
	d := HostDirs(dirs)
	d.Keep = keep
	_, err = d.BeginAnew(f, id, io.Discard)
	return err
}

// Survivors that were recovered separately do not both serve. They can still be recovered together,
// if the operator gives up what clients have written since.
func TestRecoveredSeparately(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.writeKey(seal.Keys{seal.NewKey()})
	all := s.foundThree()
	for _, m := range all {
		s.until("its values are on disk", func() bool {
			return s.status(m).Learners[0].Log.Saved > 0
		})
	}
	for _, m := range all {
		m.stop()
	}
	for m := 1; m <= 2; m++ {
		if err := s.recoverFrom("founded.toml", uint64(70+m), 0, m); err != nil {
			t.Fatal(err)
		}
	}
	a := s.start(s.spec(1, 1, 2, 3), true)
	s.serves(a)
	b := s.start(s.spec(2, 1, 2, 3), true)
	s.says(b, "belongs to another cluster")
	if err := s.returned(b); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*started{a, b} {
		if m.spec.File.First == 0 {
			t.Fatalf("node %d was recovered without its log", m.spec.Nodes[0])
		}
		s.until("it yields, and the alert fires", func() bool {
			status := s.status(m)
			return strings.Contains(fmt.Sprint(status.Unready), "has a quorum too") &&
				strings.Contains(fmt.Sprint(status.Health.Causes), "this cluster, stop") &&
				status.Peers[0].Foreign && !status.Proposers[0].Leads
		})
	}
	a.stop()
	b.stop()
	err := s.recoverFrom("founded.old.toml", 73, 0, 1, 2)
	if !strings.Contains(fmt.Sprint(err), "at least 1 values that clients have written") {
		t.Fatalf("a recovery that drops an acknowledged value: %v", err)
	}
	if err := s.recoverFrom("founded.old.toml", 73, 1, 1, 2); err != nil {
		t.Fatal(err)
	}
	a, b = s.start(s.spec(1, 1, 2, 3), true), s.start(s.spec(2, 1, 2, 3), true)
	s.serves(a, b)
}

// Behind a closed fence an acceptor gets no request, but still learns that its disk went back.
func TestFenceLetsTheRollbackCheckPass(t *testing.T) {
	r := newRig(t, rigFile(t), "m", nil)
	n, s := r.node, r.roleOf(acceptor3, cluster.Acceptor)
	n.fence, n.fenced = bootstrap.NewFence(bootstrap.Status{}, sys.Random), s
	s.owner.acceptor.unmarked = false
	for _, k := range []paxos.Kind{wire.KindAccept, wire.KindWord, wire.KindRead} {
		s.inbox = append(s.inbox, paxos.Message{Kind: k, From: proposer9})
	}
	var got []paxos.Message
	n.hooks.observe = func(step Stepped) { got = step.In }
	n.stepRole(r.now, s)
	if len(got) != 1 || got[0].Kind != wire.KindWord {
		t.Errorf("the acceptor got %v", got)
	}
}

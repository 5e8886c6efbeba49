package node

import (
	"encoding/binary"
	"slices"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// newRestored starts replica 1 with an empty WAL. Node 9 leads, and has a learner too.
func newRestored(t *testing.T) *rig {
	f := rigFile(t)
	f.Storage = cluster.StorageWAL
	for i := range f.Nodes {
		if n := &f.Nodes[i]; n.ID == uint16(acceptor1) || n.ID == uint16(proposer9) {
			n.Roles |= cluster.Proposer | cluster.Learner
		}
	}
	r := newRig(t, f, "a", nil)
	r.node.disk.wakeWriter = func(*wal.Log) {} // writeLogs writes
	return r
}

// walPosition is a node's reply to acceptor 1 with the WAL position that it saw acknowledged.
func (r *rig) walPosition(position uint64) paxos.Message {
	return paxos.Message{Kind: wire.KindWord, Token: uint64(r.node.incarnation),
		Generation: uint32(paxos.FirstEpoch), Sequence: position}
}

// answerRecall lets all nodes but 9 answer that they have heard nothing of acceptor 1.
func (r *rig) answerRecall() {
	for _, n := range rigNodes {
		if n.id != acceptor1 && n.id != proposer9 && n.roles != cluster.Client {
			r.receive(n.endpoint, r.frame(n.id, acceptor1, r.walPosition(0)))
		}
	}
}

// takeJoinEpochs returns the join epochs of the frames in which node 9 got messages of a kind since
// the last call.
func (r *rig) takeJoinEpochs(kind paxos.Kind) (epochs []paxos.Epoch) {
	for _, b := range r.ports["p"].Sent {
		h, rest, drop := r.node.parse(b)
		for len(rest) > 0 && drop == paxos.DropNone {
			var m paxos.Message
			rest, drop = paxos.Decode(rest, &m)
			if m.Kind == kind {
				epochs = append(epochs, h.Seat)
			}
		}
	}
	r.ports["p"].Sent = nil
	return epochs
}

// writeLogs puts on disk what the roles have logged, and runs a cycle.
func (r *rig) writeLogs() {
	r.node.Logs(func(l *wal.Log, s wal.Store) {
		for op, ok := l.Next(r.now); ok; op, ok = l.Next(r.now) {
			l.Done(r.now, op.Do(s))
		}
	})
	r.cycle()
}

var (
	leaderBallot = wire.MakeBallot(1, proposer9)
	heartbeat    = paxos.Message{Kind: wire.KindHeartbeat, Ballot: leaderBallot}
)

// readmit returns the message that readmits acceptor 1 in epoch 2, as the only voter.
func (r *rig) readmit() paxos.Message {
	voter := binary.LittleEndian.AppendUint64(nil, uint64(r.node.incarnation))
	return paxos.Message{Kind: wire.KindMembers, Epoch: 2, Instance: 1 << 12,
		Data: append(voter, 2, 0, 0, 0, byte(acceptor1), 2, 0, 0)}
}

// A frame that another role opened before the join epoch changed gets no later message.
func TestOpenFrameEndsWithItsSeat(t *testing.T) {
	r := newRestored(t)
	r.answerRecall()
	hi := paxos.Message{Kind: wire.KindHi, LeaseMs: 1000} // the proposer answers first
	r.receive("p", r.frame(proposer9, acceptor1, hi, r.walPosition(900), heartbeat))
	if epochs := r.takeJoinEpochs(wire.KindRefused); !slices.Equal(epochs, []paxos.Epoch{0}) {
		t.Errorf("refusals for lost promises travel under the seats %v, want one under 0", epochs)
	}
}

// Messages made earlier in the step in which an acceptor rejoins are not sent in the new epoch.
func TestStepHasOneSeat(t *testing.T) {
	r := newRestored(t)
	r.answerRecall()
	r.receive("p", r.frame(proposer9, acceptor1, r.walPosition(900)))
	r.receive("p", r.frame(proposer9, acceptor1, heartbeat, r.readmit()))
	if epochs := r.takeJoinEpochs(wire.KindRefused); slices.Contains(epochs, 2) {
		t.Errorf("refusals for lost promises travel under the seats %v", epochs)
	}
}

// A promise that is held for a WAL sync while the join epoch changes is not sent in the new epoch.
func TestHeldMessagesEndWithTheirSeat(t *testing.T) {
	r := newRestored(t)
	r.answerRecall()
	prepare := paxos.Message{Kind: wire.KindPrepare, Ballot: leaderBallot}
	r.receive("p", r.frame(proposer9, acceptor1, r.walPosition(0), prepare))
	r.receive("p", r.frame(proposer9, acceptor1, r.readmit()))
	r.writeLogs()
	if epochs := r.takeJoinEpochs(wire.KindPromise); len(epochs) != 0 {
		t.Errorf("a promise of seat 1 travels under the seats %v", epochs)
	}
	r.receive("p", r.frame(proposer9, acceptor1, prepare))
	r.writeLogs()
	if epochs := r.takeJoinEpochs(wire.KindPromise); !slices.Equal(epochs, []paxos.Epoch{2}) {
		t.Errorf("the next promise travels under the seats %v, want one under 2", epochs)
	}
}

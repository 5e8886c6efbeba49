package node

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// senderRoles and receiverRoles are the roles that may send, and that receive, a kind of message:
// the message table of PROTOCOL.md.
var (
	receiverRoles [256]cluster.Roles
	senderRoles   [256]cluster.Roles
)

func init() {
	const (
		a = cluster.Acceptor
		p = cluster.Proposer
		l = cluster.Learner
		c = cluster.Client
	)
	for _, row := range []struct {
		kind     paxos.Kind
		from, to cluster.Roles
	}{
		{wire.KindSubmit, c, p},
		{wire.KindBusy, p, c},
		{wire.KindPrepare, p, a},
		{wire.KindPromise, a, p},
		{wire.KindPreempted, a, p},
		{wire.KindAccept, p, a | l},
		{wire.KindAccepted, a, l | p},
		{wire.KindHeartbeat, p, a | p | l},
		{wire.KindReply, l, c},
		{wire.KindHi, l, a | p},
		{wire.KindOK, a | p, l},
		{wire.KindDelete, l, a | p},
		{wire.KindRepeat, l | p, a},
		{wire.KindStored, a, l | p},
		{wire.KindTrimmed, a, l | p},
		{wire.KindRefused, a, p},
		{wire.KindHeard, a, p},
		{wire.KindProbe, p, a},
		{wire.KindProbed, a, p},
		{wire.KindHandover, p, p},
		{wire.KindSubmitPart, c, p},
		{wire.KindSession, l, c},
		{wire.KindMembers, a | p | l, a | p},
		{wire.KindStateAsk, l, l},
		{wire.KindStatePart, l, l},
		{wire.KindHash, l, l},
		{wire.KindDigest, l, l},
		{wire.KindRead, l, a},
		{wire.KindReadMark, a, l},
		{wire.KindRecall, a, a | p | l},
		{wire.KindWord, a | p | l, a},
	} {
		senderRoles[row.kind], receiverRoles[row.kind] = row.from, row.to
	}
}

// rolesFor returns the roles that may send m and those that receive it. Registration messages have
// two uses: from client to learner, and from learner to acceptors and proposers.
func rolesFor(m *paxos.Message) (from, to cluster.Roles) {
	if m.Flags&wire.FlagClient != 0 {
		switch m.Kind {
		case wire.KindHi, wire.KindDelete:
			return cluster.Client, cluster.Learner
		case wire.KindOK:
			return cluster.Learner, cluster.Client
		}
	}
	return senderRoles[m.Kind], receiverRoles[m.Kind]
}

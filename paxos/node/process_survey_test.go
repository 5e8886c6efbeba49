package node

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/loopsurvey"
	"wirepaxos/paxos/seal"
)

func TestClientSurveysTheNodesThatRun(t *testing.T) {
	s, keys := newSite(t), seal.Keys{seal.NewKey()}
	s.writeKey(keys)
	all := s.foundThree()
	own, err := keys.ForClient(siteClient)
	if err != nil {
		t.Fatal(err)
	}
	s.writeKey(own)
	client := s.start(s.spec(siteClient, 1, 2, 3), false)
	s.serves(client)
	all[2].stop()
	var got map[paxos.NodeID]*loopsurvey.Survey
	s.until("three processes answer", func() bool {
		got = client.process.Survey(1<<1 | 1<<2 | 1<<3 | 1<<siteClient)
		return len(got) == 3
	})
	for id, m := range map[paxos.NodeID]*started{1: all[0], 2: all[1], siteClient: client} {
		if one := got[id]; one == nil || one.Incarnation != s.status(m).Incarnation ||
			one.Setup.Kernel == "" || one.Setup.Transport != "udp" || one.Activity.BusyNs == 0 {
			t.Errorf("node %d tells %+v", id, one)
		}
	}
}

// Whatever its flags, a client's Admin is no command, no answer and no health report.
func TestClientMayOnlyAskForASurvey(t *testing.T) {
	n := newRig(t, rigFile(t), "p", nil).node
	taken := 0
	for flags := range 256 {
		if n.takeAdmin(&paxos.Message{Kind: wire.KindAdmin, From: client8, Flags: uint8(flags),
			Sequence: uint64(n.incarnation), Data: []byte("members 1 0")}) {
			taken++
		}
	}
	if q := &n.admin; taken != 1 || len(q.surveys) != 1 || len(q.requests)+len(q.answers) != 0 {
		t.Errorf("%d messages were taken, %d of them as surveys", taken, len(q.surveys))
	}
}

func TestEachClientLearnsOfAPauseOnce(t *testing.T) {
	n := newRig(t, rigFile(t), "p", nil).node
	for _, c := range []struct {
		asker        paxos.NodeID
		latest, want int64
	}{{client6, 900, 900}, {client8, 5, 900}, {client6, 3, 5}} {
		a := loopsurvey.Activity{LongestPauseNs: c.latest}
		n.readActivity(&a, &control.Status{}, c.asker)
		if a.LongestPauseNs != c.want {
			t.Errorf("%+v: it is told %d ns", c, a.LongestPauseNs)
		}
	}
}

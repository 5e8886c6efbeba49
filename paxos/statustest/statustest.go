// Package statustest gives the tests of monitoring a process to watch. It serves only this module.
package statustest

import (
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/wal"
)

// Sample is the status of a process with each role.
func Sample(group uint16) *control.Status {
	s := &control.Status{Cluster: "0x7", Group: group, PID: 9,
		Ports:   []control.PortStatus{{Info: dataplane.Info{Interface: "eth1", Queue: 3}}},
		Dropped: map[string]uint64{"check": 4, "of-tomorrow": 5},
		Senders: []control.SenderStatus{{Node: 2, Lost: 6}},
		Peers: []control.PeerStatus{{Node: 2, Acks: true, RTTNs: 30e6, MinRTTNs: 29e6, Window: 9000,
			InFlight: 800, Sent: 70, Lost: 3, Loss: 0.04, MTU: 1252, Narrow: true},
			{Node: 3, Sent: 5, Silent: true}},
		Acceptors: []control.AcceptorStatus{{ID: 1, Votes: true,
			Log: &control.LogStatus{Stats: wal.Stats{P99Ns: 2e6, Full: "no space"}}}},
		Proposers: []control.ProposerStatus{{ID: 1, Leads: true,
			Took: map[uint64]uint64{512: 1, 1 << 12: 2, 1 << 40: 3}, TookSum: 5e9,
			Members: &control.MembersStatus{
				Acceptors: []control.MemberStatus{{ID: 2, Votes: true}},
			},
		}},
		Learners: []control.LearnerStatus{{ID: 1}}, Clients: []control.ClientStatus{{ID: 5}},
		Trouble: []string{"a", "b"},
	}
	s.Ports[0].RxDropped = 7
	s.Acceptors[0].Counters.BelowLow = 8
	s.Loop.Away.Others[3] = 9
	s.Loop.LongestGapNs = 1.5e9
	return s
}

// Process answers on a control socket until it is closed.
func Process(t *testing.T, path string, status func() (any, error)) *control.Control {
	t.Helper()
	c, err := control.Listen(path, map[string]control.Answer{"status": control.NoWords(status)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

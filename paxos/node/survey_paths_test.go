package node

import (
	"testing"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

func TestFramesOfTheSameMachineTakeLoopback(t *testing.T) {
	f, _, err := cluster.Parse("cluster.toml", []byte(`cluster = "0x0000000000000007"
transport = "udp"
storage = "memory"
node = [{id = 1, roles = ["replica"], ip = "192.0.2.1", port = 7001},
  {id = 2, roles = ["replica"], ip = "192.0.2.1", port = 7002},
  {id = 3, roles = ["replica"], ip = "192.0.2.3", port = 7001}]`))
	if err != nil {
		t.Fatal(err)
	}
	links := control.Status{
		Peers: []control.PeerStatus{{Node: 54, Address: "192.0.2.1:9"},
			{Node: 55, Address: "192.0.2.3:9"}},
		Senders: []control.SenderStatus{{Node: 2, Frames: 1}, {Node: 3, Frames: 20},
			{Node: 54, Frames: 300}, {Node: 55, Frames: 4000}}}
	if got := loopbackFrames(f, f.Endpoints()[0], &links); got != 301 {
		t.Errorf("%d frames, want those of the nodes 2 and 54", got)
	}
}

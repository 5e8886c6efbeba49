package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"wirepaxos/bench/rig"
	"wirepaxos/internal/ports"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

// A replica is ready only with a quorum. A leader that gets SIGTERM has a successor before it ends.
func TestService(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Layout: rig.LayoutReplicas,
		Acceptors: 3, Proposers: 3, Learners: 3, ClientApart: true, LeaderTimeout: time.Second})
	port, release, err := ports.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	address := func(id uint16) string { return fmt.Sprint("127.0.0.1:", port+int(id)-1) }
	page := func(id uint16, path string) string { return fetch(t, "http://"+address(id)+path) }
	replicas := []uint16{1, 2, 3}
	for _, id := range replicas {
		b.nodes[id].Args = append(b.nodes[id].Args, "--http", address(id))
	}
	b.start(1)
	eventually(t, "one replica is not ready",
		func() bool { return strings.Contains(page(1, "/readyz"), "knows no leader") }, b.describe)
	if page(1, "/healthz") != "ok\n" || !strings.Contains(page(1, "/metrics"), "acceptor_votes{") {
		t.Errorf("it is not healthy, or has no metrics: %s", page(1, "/healthz"))
	}
	b.start(2, 3, b.Client)
	for _, id := range replicas {
		eventually(t, "all are ready",
			func() bool { return page(id, "/readyz") == "ok\n" }, b.describe)
	}
	b.goesOn("the start")
	leader := b.leader()
	elections := func() (n uint64) {
		for _, id := range replicas {
			if id != leader {
				n += b.status(id).Proposers[0].Causes["silence"]
			}
		}
		return n
	}
	before := elections()
	b.stop(leader)
	b.goesOn("the end of the leader")
	if elections() != before {
		t.Errorf("the others have waited for a leader timeout:\n%s", b.describe())
	}
}

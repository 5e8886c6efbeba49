package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"wirepaxos/internal/experiment"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// A client that differs from the servers in --experiment says so once, and guesses nothing else.
func TestExperimentSlipIsNamed(t *testing.T) {
	const plain = 1
	for _, c := range []struct {
		servers, client uint64
		want            string
	}{
		{experiment.ID(plain), plain, "runs with --experiment, and this node without"},
		{plain, experiment.ID(plain), "runs without --experiment, and this node with it"},
	} {
		w := newInternet(t, c.servers, false, cluster.LinkEthernet)
		h := w.startAll()
		w.Stop(h[4])
		other := *w.File
		other.Cluster = c.client
		w.File = &other
		var logged []string
		w.change = func(c *Config) {
			c.Notify = func(n Notice) { logged = append(logged, n.Event.String()) }
		}
		client := w.start(w.disk(4), 4)
		for _, server := range h[1:4] {
			server.node.net.SetListed(4, client.At, w.Now)
		}
		w.Run(500)
		if len(logged) != 1 || !strings.Contains(logged[0], c.want) {
			t.Errorf("after half a second it has logged %q", logged)
		}
		w.Run(3000)
		warnings := w.status(client).Trouble
		isOther := func(text string) bool { return !strings.Contains(text, c.want) }
		if len(logged) != 1 || len(warnings) == 0 || slices.ContainsFunc(warnings, isOther) {
			t.Errorf("it has logged %q, and warns %q", logged, warnings)
		}
	}
}

// A client that has never heard a server cannot blame the learner. One that has, may.
func TestClientThatNeverHeardAServer(t *testing.T) {
	w := newInternet(t, 1, false, cluster.LinkEthernet)
	h := w.startAll()
	isCut := true
	w.Filter = func(_, to *roamingHost, _ []byte) bool { return !isCut || to != h[4] }
	w.Run(2000)
	if text := fmt.Sprint(w.status(h[4]).Trouble); !strings.Contains(text, "--transport") {
		t.Errorf("it warns %s", text)
	}
	isCut = false
	w.awaitValues(h[1:4]...)
	isCut = true
	w.Run(3000)
	if text := fmt.Sprint(w.status(h[4]).Trouble); !strings.Contains(text, "has been silent") {
		t.Errorf("after it was served it warns %s", text)
	}
}

// The only learner of a cluster expects no snapshot. One of several does.
func TestOnlyLearnerSaysThatItsStateIsLost(t *testing.T) {
	for _, isOnly := range []bool{true, false} {
		f := rigFile(t)
		if isOnly {
			f.Nodes = slices.DeleteFunc(f.Nodes,
				func(n cluster.Node) bool { return n.ID == uint16(learner5) })
		}
		r := newRig(t, f, "l", nil)
		var logged []string
		r.node.hooks.notice = func(n Notice) { logged = append(logged, n.Event.String()) }
		r.receive("p", r.frame(proposer9, learner7, paxos.Message{Kind: wire.KindHeartbeat,
			Ballot: wire.MakeBallot(1, proposer9), Low: 5, High: 5, Sent: 1}))
		for range 1000 {
			r.now += 1e6
			r.cycle()
		}
		s, err := r.statusHere()
		if err != nil {
			t.Fatal(err)
		}
		const cure = "stop all nodes and start them again"
		log, warnings := fmt.Sprint(logged), fmt.Sprint(s.Trouble)
		if strings.Contains(log, cure) != isOnly || strings.Contains(warnings, cure) != isOnly ||
			strings.Contains(log, "no action is needed") == isOnly ||
			!strings.Contains(warnings, "needs a snapshot") {
			t.Errorf("the only learner: %v; it logs %s, and warns %s", isOnly, log, warnings)
		}
	}
}

package sim

import (
	"bytes"
	"strings"
	"testing"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// used returns how often a run used a feature.
func used(r *Result, feature string) uint64 {
	for _, c := range r.Features {
		if c.Name == feature {
			return c.N
		}
	}
	return 0
}

// listeningNICs counts the NICs with acceptors or learners behind them.
func listeningNICs(w *world) int {
	nics := map[int]bool{}
	for _, m := range w.machines {
		if m.has(cluster.Acceptor) || m.has(cluster.Learner) {
			nics[m.nic] = true
		}
	}
	return len(nics)
}

// About half of the plans have multicast, some only to several nodes behind one NIC. There frames
// go to several nodes at once and are forwarded; in other runs they never are.
func TestLongMulticastFollowsThePlan(t *testing.T) {
	tier.Long(t)
	p, err := FindProfile("calm")
	if err != nil {
		t.Fatal(err)
	}
	const seeds = 20
	var switched, within, several, shared int
	for seed := uint64(1); seed <= seeds; seed++ {
		if isSlow(p.Name, seed) {
			continue
		}
		w := newWorld(&Config{Seed: seed, Profile: p})
		c, r := w.plan, outcome(p, seed)
		toAll, toHost, passed := used(&r, multicastFrames), used(&r, framesToHost), used(&r,
			framesForwarded)
		// at least so many Accepts were sent to all
		bursts := r.Values / uint64(c.sessions*c.outstanding*len(c.file.Clients()))
		// with fewer NICs only one may be left besides the leader's
		many := c.switched && listeningNICs(w) > 2
		switch {
		case r.Violation != nil:
			t.Fatalf("seed %d: %v", seed, r.Violation)
		case many && toAll < bursts || !c.switched && toAll > 0 ||
			!c.file.Multicast && toHost > 0:
			t.Errorf("seed %d: %d frames to a group, %d for several nodes of a host: %d values, %v",
				seed, toAll, toHost, r.Values, c)
		case c.shared && passed < bursts || !c.shared && passed > 0:
			t.Errorf("seed %d: %d frames passed on: %d values, %v", seed, passed, r.Values, c)
		case c.file.Multicast != strings.Contains(r.Cluster, "; multicast") || c.file.Multicast &&
			c.switched == strings.Contains(r.Cluster, "without groups"):
			t.Errorf("seed %d: the plan says %q", seed, r.Cluster)
		}
		for n, has := range map[*int]bool{&switched: many, &within: c.file.Multicast && !c.switched,
			&several: toHost > bursts, &shared: c.shared} {
			if has {
				*n++
			}
		}
	}
	if all := switched + within; all < seeds/4 || all > 3*seeds/4 || switched < 2 || within < 2 ||
		several < 1 || shared < 1 {
		t.Errorf(
			"of %d seeds %d use groups, %d have multicast without, %d several nodes behind a NIC, %d several machines",
			seeds, switched, within, several, shared)
	}
}

// A machine may have several nodes of one role. It must not crash if it has more than a minority of
// the acceptors, nor be removed if it has all proposers or forwards for others.
func TestMachinesThatMustNotCrash(t *testing.T) {
	p, err := FindProfile("crash")
	if err != nil {
		t.Fatal(err)
	}
	several := 0
	for seed := uint64(1); seed <= 200; seed++ {
		w := newWorld(&Config{Seed: seed, Profile: p})
		maxSize := (len(w.plan.file.Acceptors()) - 1) / 2
		for _, m := range w.machines {
			acceptors, proposers := 0, 0
			for _, n := range m.endpoint.Nodes {
				if n.Roles.Has(cluster.Acceptor) {
					acceptors++
				}
				if n.Roles.Has(cluster.Proposer) {
					proposers++
				}
			}
			if acceptors > 1 {
				several++
			}
			if acceptors > maxSize && w.faults.mayCrash(m) {
				t.Errorf("seed %d: %s may crash with %d of %d acceptors", seed, m.name, acceptors,
					len(w.plan.file.Acceptors()))
			}
			if proposers == len(w.plan.file.Proposers()) && w.faults.otherProposer(m) {
				t.Errorf("seed %d: %s has all proposers, and there is one elsewhere", seed, m.name)
			}
			if owner := w.machines[m.nic]; owner != m &&
				(!w.faults.forwardsForOthers(owner) || w.faults.forwardsForOthers(m)) {
				t.Errorf("seed %d: %s is behind the NIC of %s, which does not forward", seed,
					m.name, owner.name)
			}
			if m.has(cluster.Client) && m.has(cluster.Learner) && len(m.endpoint.Nodes) > 2 {
				t.Errorf("seed %d: %s runs a client beside several nodes", seed, m.name)
			}
		}
	}
	if several < 20 {
		t.Errorf("%d machines have several acceptors", several)
	}
}

// The trace names all nodes that a frame is for.
func TestTraceNamesAllDestinations(t *testing.T) {
	p, err := FindProfile("calm")
	if err != nil {
		t.Fatal(err)
	}
	for seed := uint64(1); seed <= 100; seed++ {
		if c := newPlan(seed, p); !c.switched || c.shared || len(c.file.Acceptors()) != 3 ||
			len(c.file.Proposers()) != 2 || len(c.file.Endpoints()) != len(c.file.Nodes) {
			continue
		}
		var text bytes.Buffer
		Run(Config{Seed: seed, Profile: p, Trace: &text})
		for _, to := range []string{"a1", "a2", "a3"} {
			if !strings.Contains(text.String(), " > "+to+" delivered 11 to 1 2 3: [accept ") &&
				!strings.Contains(text.String(), " > "+to+" delivered 12 to 1 2 3: [accept ") {
				t.Errorf("seed %d: no frame to all acceptors reached %s", seed, to)
			}
		}
		return
	}
	t.Error("no seed has three acceptors apart and groups")
}

// A frame to a multicast address counts once, not once for each machine that gets it.
func TestFramesToAGroupCountOnce(t *testing.T) {
	w := newWorld(&Config{Seed: 1, Profile: &Profile{Name: "steady", fixed: func(p *plan) {
		p.constant(&Steady{Multicast: true, Batch: cluster.BatchOff, Outstanding: 1,
			Size: 16, Values: 1})
	}}})
	copies := uint64(0)
	w.net.Tap(func(e simwire.TapEvent) {
		h, _, _ := paxos.ParseFrame(e.Data, paxos.Cluster(w.plan.file.Cluster),
			paxos.Group(w.plan.file.Group))
		if e.Kind == simwire.Sent && h.Also != 0 && h.Sender == firstProposer {
			copies++
		}
	})
	w.faults.begin()
	w.run(3*s, func() bool { return w.features[multicastFrames] >= 2000 })
	n := w.features[multicastFrames]
	if n < 100 || copies > 4*n || copies < 4*(n-8) || w.features[framesToHost] != 0 {
		t.Errorf(
			"%d frames to a group, and %d copies of those that the proposer sent to three acceptors and a learner",
			n, copies)
	}
}

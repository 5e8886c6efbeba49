package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/internal/seedtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// What a run of chaos is made of. Nodes: acceptors 1 to 3, proposers 4 to 6, learners 7 to 9,
// client 10.
const (
	chaosDrop    = 0.2 // of the frames
	chaosTimeout = 20 * time.Millisecond
	chaosAtOnce  = 3  // faults
	chaosCalm    = 25 // random steps until all faults are healed and values must flow
)

// chaos is a bed on which processes die and pause and links break, as a seed has it.
type chaos struct {
	*bed
	rand   *rand.Rand
	acks   []bench.SessionAcks // of clients that were killed, as of just before
	away   map[uint16]bool     // dead or paused
	broken []broken            // what is to be undone
	counts map[string]int
}

// broken is a fault that holds until it is undone.
type broken struct {
	until time.Time
	undo  func()
}

// faults are what may happen, each as often as it is there. Each does it and answers how it is
// undone, nil if it cannot be done now.
var faults = []struct {
	name string
	does func(*chaos) (undo func())
}{
	{"kill the leader", (*chaos).killLeader},
	{"kill the leader", (*chaos).killLeader},
	{"kill the leader", (*chaos).killLeader},
	{"kill a learner", (*chaos).killLearner},
	{"kill the client", (*chaos).killClient},
	{"kill an acceptor", (*chaos).killAcceptor},
	{"kill an acceptor", (*chaos).killAcceptor},
	{"pause the leader", (*chaos).pauseLeader},
	{"pause the leader", (*chaos).pauseLeader},
	{"pause a process", (*chaos).pauseAny},
	{"pause a process", (*chaos).pauseAny},
	{"cut a link", (*chaos).cutLink},
	{"cut a link one way", (*chaos).cutOneWay},
	{"cut a host off", (*chaos).cutHost},
}

// Real processes under load on a network that drops a fifth of the frames: leaders, learners and
// clients are killed with -9 and started again, processes pause, links break and heal, several at
// once. At the end all learners have delivered the same sequence, and each acknowledged value once.
func TestLongChaos(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	liveThroughChaos(t, 18*time.Second, chaosRun{cluster.TransportAFXDP, false},
		chaosRun{cluster.TransportUDP, false}, chaosRun{cluster.TransportAFXDP, true})
}

type chaosRun struct {
	transport cluster.Transport
	multicast bool
}

// liveThroughChaos lets things go wrong for so long; then everyone gets what was missed.
func liveThroughChaos(t *testing.T, length time.Duration, runs ...chaosRun) {
	t.Helper()
	for _, r := range runs {
		t.Run(fmt.Sprintf("%s multicast=%t", r.transport, r.multicast), func(t *testing.T) {
			c := &chaos{rand: seedtest.Rand(t), away: map[uint16]bool{},
				counts: map[string]int{}}
			c.bed = newBedIn(t, rig.Config{
				Transport: r.transport, Multicast: fmt.Sprint(r.multicast), Proposers: 3,
				Learners: 3, LeaderTimeout: chaosTimeout, Drop: chaosDrop,
				Heartbeat: time.Millisecond, Load: fullSpeed(),
			}, "--outstanding", "16", "--clients", "2")
			c.startAll()
			c.goesOn("the start")
			end := time.Now().Add(length)
			for n := 1; time.Now().Before(end); n++ {
				c.happens()
				if n%chaosCalm == 0 {
					c.mend(true)
					c.goesOn("some faults")
				}
			}
			c.mend(true)
			if err := c.Lab.SetFaults(netlab.Faults{}); err != nil {
				t.Fatal(err)
			}
			c.goesOn("all that")
			c.hold()
			t.Logf("faults: %v", c.counts)
		})
	}
}

// happens undoes what has held long enough, and lets one more thing go wrong.
func (c *chaos) happens() {
	c.mend(false)
	if f := &faults[c.rand.IntN(len(faults))]; len(c.broken) < chaosAtOnce {
		if undo := f.does(c); undo != nil {
			c.counts[f.name]++
			c.broken = append(c.broken, broken{time.Now().Add(c.between(20, 500)), undo})
		}
	}
	time.Sleep(c.between(20, 150))
}

// mend undoes what is due, or everything.
func (c *chaos) mend(all bool) {
	var left []broken
	for _, b := range c.broken {
		if all || time.Now().After(b.until) {
			b.undo()
		} else {
			left = append(left, b)
		}
	}
	c.broken = left
}

// between returns a random duration within a range of milliseconds.
func (c *chaos) between(least, most int) time.Duration {
	return time.Duration(least+c.rand.IntN(most-least)) * time.Millisecond
}

// leads is the proposer that leads, or one of them; any where none does; 0 where it is dead or
// paused.
func (c *chaos) leads() uint16 {
	for _, n := range c.File.Proposers() {
		if !c.away[n.ID] && c.status(n.ID).Proposers[0].Leads {
			return n.ID
		}
	}
	return c.one(c.File.Proposers())
}

// one is one of the nodes, 0 where that one is dead or paused.
func (c *chaos) one(nodes []cluster.Node) uint16 {
	if id := nodes[c.rand.IntN(len(nodes))].ID; !c.away[id] {
		return id
	}
	return 0
}

// take takes a process away until it is brought back.
func (c *chaos) take(id uint16, take, bring func(uint16)) (undo func()) {
	if id == 0 {
		return nil
	}
	c.away[id] = true
	take(id)
	return func() {
		bring(id)
		c.away[id] = false
	}
}

func (c *chaos) die(id uint16) (undo func()) {
	return c.take(id, c.kill, func(id uint16) { c.start(id) })
}

func (c *chaos) pause(id uint16) (undo func()) {
	return c.take(id, func(id uint16) { c.nodes[id].Pause() },
		func(id uint16) { c.nodes[id].Resume() })
}

func (c *chaos) killLeader() func()  { return c.die(c.leads()) }
func (c *chaos) pauseLeader() func() { return c.pause(c.leads()) }

// pauseAny and killLearner spare the first learner, so that its account of all deliveries stays
// whole, unless the network keeps it back for long.
func (c *chaos) pauseAny() func() {
	nodes := c.File.Nodes
	return c.pause(c.one(slices.DeleteFunc(slices.Clone(nodes),
		func(n cluster.Node) bool { return n.ID == c.File.Learners()[0].ID })))
}

func (c *chaos) killLearner() func() { return c.die(c.one(c.File.Learners()[1:])) }

// killClient asks the client what it was told up to now. What it is told in the moment until it is
// dead is not known, as Check is told.
func (c *chaos) killClient() func() {
	if c.away[c.Client] {
		return nil
	}
	r := c.result()
	for i := range r.Acknowledged {
		r.Acknowledged[i].Killed = true
	}
	c.acks = append(c.acks, r.Acknowledged...)
	return c.die(c.Client)
}

// killAcceptor kills one while all vote: it comes back without its promises, and the others let it
// vote again.
func (c *chaos) killAcceptor() func() {
	all, leader := c.File.Acceptors(), c.leads()
	if leader == 0 || slices.ContainsFunc(all, func(n cluster.Node) bool { return c.away[n.ID] }) ||
		!c.status(leader).Proposers[0].Members.AllVote() {
		return nil
	}
	return c.die(c.one(all))
}

// cut breaks the ways from one host to another; "" is all hosts.
func (c *chaos) cut(ways ...[2]string) func() {
	each := func(does func(from, to string) error) {
		for _, w := range ways {
			if err := does(w[0], w[1]); err != nil {
				c.t.Fatal(err)
			}
		}
	}
	each(c.Lab.Cut)
	return func() { each(c.Lab.Heal) }
}

func (c *chaos) host() string { return c.Hosts()[c.rand.IntN(len(c.Hosts()))].Name }

func (c *chaos) cutLink() func() {
	a, b := c.host(), c.host()
	return c.cut([2]string{a, b}, [2]string{b, a})
}

func (c *chaos) cutOneWay() func() { return c.cut([2]string{c.host(), c.host()}) }

func (c *chaos) cutHost() func() {
	host := c.host()
	return c.cut([2]string{host, ""}, [2]string{"", host})
}

func (c *chaos) ask(id uint16, request string, reply any) {
	c.t.Helper()
	if err := control.Ask(c.nodes[id].Socket, request, reply); err != nil {
		c.t.Fatalf("%s: %v", c.nodes[id].Name, err)
	}
}

func (c *chaos) result() (r bench.ClientResult) {
	c.t.Helper()
	c.ask(c.Client, "result", &r)
	return r
}

// hold ends the load and holds what the clients were told against what the learners delivered.
func (c *chaos) hold() {
	c.t.Helper()
	if err := c.EndLoad(); err != nil {
		c.t.Fatal(err)
	}
	c.Earlier = c.acks
	r, err := c.Check(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	if r.Unanswered > 0 {
		c.t.Errorf("%d values were not answered on a network that loses nothing any more",
			r.Unanswered)
	}
	if len(r.Problems) > 0 || !r.Equal {
		c.t.Errorf("problems %q, equal %t", r.Problems, r.Equal)
	}
	c.t.Logf("notes: %q", r.Notes)
	c.t.Logf("%d sessions of clients that were killed, %d values delivered, %d sent again",
		len(c.acks), r.Learners[0].Delivered, r.Retries)
}

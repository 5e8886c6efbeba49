package bootstrap

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

var seeds = flag.Int("seeds", 1500, "seeds of TestSimulation")

// machine is a founder or a client of the simulation.
type machine struct {
	*Founder         // nil: it is off
	disk     *Status // nil: it is empty
}

// packet is a question, or with a status its answer.
type packet struct {
	asker, asked int
	nonce        uint64
	status       *Status
}

// world is founders and a client. Its network loses, doubles and reorders packets, and may deliver
// one from any earlier time.
type world struct {
	*testing.T
	*rand.Rand
	seed     int
	list     Charter
	machines []machine // the last is the client
	flying   []packet
	old      []packet

	pinners map[uint64]map[int]bool // by cluster id: the founders that have had it on disk
	begun   map[uint64]bool
	voters  map[uint64]int // by identity: the machine that generated it
}

func listOf(addresses ...string) (c Charter) {
	c.Settings = []string{"window=64"}
	for i, a := range addresses {
		c.Servers = append(c.Servers, Server{ID: uint16(i + 1), Address: a})
	}
	return c
}

func newWorld(t *testing.T, seed int) *world {
	w := &world{T: t, Rand: rand.New(rand.NewPCG(uint64(seed), 0)), seed: seed,
		pinners: map[uint64]map[int]bool{}, begun: map[uint64]bool{}, voters: map[uint64]int{}}
	founders := []int{1, 2, 2, 2, 3, 3, 3, 5}[w.IntN(8)]
	w.list = listOf([]string{"a", "b", "c", "d", "e"}[:founders]...)
	w.machines = make([]machine, founders+1)
	return w
}

func (w *world) fail(format string, args ...any) {
	w.Fatalf("seed %d: %s", w.seed, fmt.Sprintf(format, args...))
}

func (w *world) start(i int) {
	c := Config{List: w.list, Address: w.list.Node(uint16(i + 1)).Address, Draw: w.Uint64,
		Permitted: i == w.seed%len(w.list.Servers)}
	f, err := New(c, w.machines[i].disk)
	if err != nil {
		w.fail("%v", err)
	}
	w.machines[i].Founder = f
	w.write(i)
}

// write puts on disk what a machine must keep, and checks the promises of "Bootstrap".
func (w *world) write(i int) {
	m := &w.machines[i]
	s := m.Kept()
	if m.Address == "" {
		if s.Phase == Begun && !w.begun[s.Cluster] {
			w.fail("the client took a cluster that has not begun")
		}
		return
	}
	brokePin := m.disk != nil && m.disk.Phase >= Pinned && m.disk.Cluster != s.Cluster
	wentBack := m.disk != nil && (m.disk.Identity != s.Identity || m.disk.Phase > s.Phase)
	if brokePin || wentBack {
		w.fail("machine %d went from %+v to %+v", i, m.disk, s)
	}
	m.disk, w.voters[s.Identity] = &s, i
	if m.Status().Phase >= Pinned && s.Cluster != m.Status().Cluster {
		w.fail("machine %d answers with a pin that it does not keep", i)
	}
	if s.Phase < Pinned {
		return
	}
	for k, other := range w.machines {
		if other.disk != nil && other.disk.Phase >= Pinned && other.disk.Cluster != s.Cluster {
			w.fail("machines %d and %d have pinned two clusters", i, k)
		}
	}
	for k, n := range s.Servers {
		if by, ok := w.voters[n.Identity]; !ok || by != k {
			w.fail("node %d has an identity that it did not generate", n.ID)
		}
	}
	if w.pinners[s.Cluster] == nil {
		w.pinners[s.Cluster] = map[int]bool{}
	}
	w.pinners[s.Cluster][i] = true
	if s.Phase == Begun && len(w.pinners[s.Cluster]) < len(w.list.Servers) {
		w.fail("machine %d began before all founders had pinned", i)
	}
	w.begun[s.Cluster] = w.begun[s.Cluster] || s.Phase == Begun
}

func (w *world) waits(i int) bool {
	return w.machines[i].Founder != nil && w.machines[i].Status().Phase != Begun
}

func (w *world) ask(i int) {
	for k := range w.list.Servers {
		if k != i && w.waits(i) {
			w.flying = append(w.flying, packet{asker: i, asked: k, nonce: w.machines[i].Nonce()})
		}
	}
}

// deliver delivers a packet. With crash the requester dies before it has written what it learned.
func (w *world) deliver(p packet, crash bool) {
	switch asked := w.machines[p.asked]; {
	case p.status == nil && asked.Founder != nil:
		s := asked.Status()
		p.status = &s
		w.flying, w.old = append(w.flying, p), append(w.old, p)
	case p.status != nil && w.waits(p.asker):
		w.machines[p.asker].Take(p.asked, p.nonce, *p.status)
		if crash {
			w.machines[p.asker].Founder = nil
		} else {
			w.write(p.asker)
		}
	}
}

// suffer does one step of the time of faults. Of 1,000 steps, faults are crashes and wipes.
func (w *world) suffer(faults int) {
	i := w.IntN(len(w.machines))
	switch dice := w.IntN(1000); {
	case dice < faults:
		w.machines[i].Founder = nil
		if w.IntN(3) > 0 {
			w.machines[i].disk = nil
		}
	case dice < 200 && w.machines[i].Founder == nil:
		w.start(i)
	case dice < 200:
		w.ask(i)
	case dice < 350 && len(w.old) > 0:
		w.deliver(w.old[len(w.old)-1-w.IntN(min(len(w.old), 1<<w.IntN(8)))], false)
	case len(w.flying) > 0:
		k := w.IntN(len(w.flying))
		p := w.flying[k]
		w.flying = slices.Delete(w.flying, k, k+1)
		if dice < 900 {
			w.deliver(p, w.IntN(1000) < faults)
		}
	}
}

// heal starts all machines, and lets them ask over a healthy network.
func (w *world) heal() {
	w.machines[len(w.list.Servers)].Founder = nil // it may know a cluster that is gone
	for range 8 {
		for i := range w.machines {
			if w.machines[i].Founder == nil {
				w.start(i)
			}
			for w.ask(i); len(w.flying) > 0; {
				p := w.flying[0]
				w.flying = w.flying[1:]
				w.deliver(p, false)
			}
		}
	}
	for i, m := range w.machines {
		if w.waits(i) || m.Status().Cluster != w.machines[0].Status().Cluster {
			w.fail("machine %d has not begun with the others: %s", i, m.Waits())
		}
	}
}

func TestSimulation(t *testing.T) {
	readmitted, foundedAgain := 0, 0
	for seed := range *seeds {
		w := newWorld(t, seed)
		faults := 5 << w.IntN(5)
		for range w.IntN(1500) {
			w.suffer(faults)
		}
		w.heal()
		if s := w.machines[0].Status(); s.Identity != s.Servers[0].Identity {
			readmitted++
		}
		if len(w.pinners) > 1 && len(w.list.Servers) > 1 {
			foundedAgain++
		}
	}
	t.Logf("%d seeds: node 1 came back empty in %d, all pins were lost in %d", *seeds, readmitted,
		foundedAgain)
	if readmitted == 0 || foundedAgain == 0 {
		t.Error("the faults do not reach these cases")
	}
}

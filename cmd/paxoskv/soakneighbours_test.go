package main

// The events of a history in which its cluster meets another one with the same key.

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// neighbours returns the machines of the other cluster. They are empty and off.
func (l *life) neighbours() *soak {
	if l.other == nil {
		l.other = newSoak(l.t, l.seed, 3, "")
		l.other.log, l.other.flags = l.log, l.flags
	}
	return l.other
}

// discard switches a cluster off and empties its machines.
func (s *soak) discard() {
	s.kill(s.machines...)
	s.cluster = ""
	for _, m := range s.machines {
		must(s.t, os.RemoveAll(m.dir))
	}
}

// backUp copies the directory of a machine while it is stopped.
func (s *soak) backUp(m *machine, to string) {
	s.stop(m)
	must(s.t, os.CopyFS(to, os.DirFS(m.dir)))
	s.heal()
}

// tryBackup recovers a copy of a directory on a spare machine, and leaves out --drill.
func (l *life) tryBackup() {
	other, m := l.neighbours(), l.oneOf(l.voters)
	defer other.discard()
	spare := other.machines[len(other.machines)-1]
	l.backUp(m, spare.dir)
	mustRun(l.t, l.tool, "cluster", "recover", "--state", spare.dir,
		"--keep", m.String()) // its log may have gaps
	spare.id, spare.founder = m.id, false
	spare.peers = spare.target()
	other.start(spare)
	for _, v := range without(l.voters, m) {
		l.awaitWarning(v, "a recovered copy of this cluster")
	}
	l.serve(l.voters...)
	l.loseDiskBesideNeighbour()
}

// awaitWarning waits until a machine's status has a health warning.
func (s *soak) awaitWarning(m *machine, text string) {
	s.await(fmt.Sprintf("node %v warns of %s", m, text), func() error {
		status, err := m.status()
		return cmp.Or(err, unless(strings.Contains(fmt.Sprint(status.Trouble), text), "it says %q",
			status.Trouble))
	})
}

func (s *soak) hasKey() bool { return slices.Contains(s.flags, "--key") }

// swapAddresses founds another cluster. Then a machine of each cluster gets the other's address.
func (l *life) swapAddresses() {
	other := l.neighbours()
	defer other.discard()
	for _, m := range other.voters {
		m.peers, m.founder = peersOf(other.voters), true
	}
	other.heal()
	a, b := l.oneOf(l.voters), l.oneOf(other.voters)
	l.say("node %v and node %v of the neighbour swap addresses", a, b)
	l.stop(a)
	other.stop(b)
	a.peer, b.peer = b.peer, a.peer
	a.peers, b.peers = peersOf(l.voters), peersOf(other.voters)
	a.founder, b.founder = false, false
	for _, s := range shuffled(l.rand, []*soak{l.soak, other}) {
		s.heal()
		time.Sleep(2 * time.Second) // the other cluster asks at the old address meanwhile
	}
	other.heal()
	l.serve(l.voters...)
	l.loseDiskBesideNeighbour()
}

// loseDiskBesideNeighbour empties a member, which must return to its own cluster.
func (l *life) loseDiskBesideNeighbour() {
	if l.hasDiskToLose() {
		l.wipe(l.oneOf(l.voters))
		l.heal()
	}
}

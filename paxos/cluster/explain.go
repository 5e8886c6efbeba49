package cluster

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"wirepaxos/dataplane"
)

// Explain prints the processes of a cluster file, how they reach each other, and who cannot vote.
func Explain(w io.Writer, f *File) {
	if len(f.Groups) > 0 {
		fmt.Fprintf(w, "%d groups: each process runs all of them, each on a loop of its own\n",
			len(f.Groups))
	}
	if f.groupsLookAlike() {
		fmt.Fprintln(w, alikeGroups)
	}
	canSteer := f.CheckSteering() == nil
	steers := false
	for _, g := range f.Split() {
		needsRule := func(e Endpoint) bool {
			return canSteer && (len(f.Groups) > 0 || g.sharesHost(e))
		}
		explainGroup(w, g, needsRule)
		steers = steers || slices.ContainsFunc(g.Endpoints(), needsRule)
	}
	if steers {
		fmt.Fprintf(w, "to make all steering rules of a NIC: wirepaxos nic steer INTERFACE "+
			"--config %s\n", f.Name)
	}
	explainIdentities(w, f)
}

// sharesHost reports whether another process runs on the machine of an endpoint.
func (f *File) sharesHost(e Endpoint) bool {
	return slices.ContainsFunc(f.Endpoints(),
		func(other Endpoint) bool { return other.Key != e.Key && SameHost(e, other) })
}

// explainSteering prints how the frames of other hosts reach an endpoint.
func explainSteering(w io.Writer, f *File, e Endpoint) {
	s := f.SteeringOf(e)
	receiver := s.Receiver()
	if receiver.Key != e.Key {
		fmt.Fprintf(w, "  gets its frames from %s, and none on its own queue\n", receiver.Name())
		return
	}
	fmt.Fprintf(w, "  steer its frames: %s\n", s.Command(cmp.Or(e.Interface, "INTERFACE")))
	if text := s.Forwarding(); text != "" {
		fmt.Fprintf(w, "  %s\n", text)
	}
}

// describe names an endpoint. The key of one with a queue, "10.0.0.1/2", would look like a prefix.
func (f *File) describe(e Endpoint) string {
	address, queue, hasQueue := strings.Cut(e.Key, "/")
	if f.Transport != TransportAFXDP || !hasQueue {
		return e.Key
	}
	return address + " queue " + queue
}

// explainGroup prints the endpoints of a group, with the steering of those that need a rule.
func explainGroup(w io.Writer, f *File, needsRule func(Endpoint) bool) {
	fmt.Fprintf(w, "cluster %#016x group %d: transport %s, batch %s, storage %s\n", f.Cluster,
		f.Group, f.Transport, f.Batch, f.Storage)
	ends := f.Endpoints()
	for _, e := range ends {
		if f.isReserved(e.Nodes[0]) {
			continue
		}
		core := ""
		if e.Core != dataplane.NoCore {
			core = fmt.Sprintf(", core %d", e.Core)
		}
		fmt.Fprintf(w, "endpoint %s on host %s%s, one process:\n", f.describe(e), e.Host, core)
		for _, n := range e.Nodes {
			fmt.Fprintf(w, "  node %d: %v\n", n.ID, n.Roles)
		}
		if e.Listed() && needsRule(e) {
			explainSteering(w, f, e)
		}
		for _, other := range ends {
			if other.Key != e.Key && f.Transport != TransportUDP &&
				SameHost(e, other) {
				fmt.Fprintf(w, "  reaches %s through shared memory\n", f.describe(other))
			}
		}
	}
}

// explainIdentities prints which acceptors will not vote, and what to do about it.
func explainIdentities(w io.Writer, f *File) {
	if f.Cluster == 0 {
		fmt.Fprintln(w,
			"the replicas generate their identities and the cluster id at `admin bootstrap`")
		return
	}
	if !f.NamesIdentities() {
		fmt.Fprintln(w, "a paxos.conf cannot name identities: run `wirepaxos acceptor init` once on each "+
			"acceptor's machine before the first start, or `wirepaxos cluster convert` the file")
		return
	}
	isMissing := false
	for _, n := range f.Acceptors() {
		if n.Identity == 0 && !n.Spare {
			isMissing = true
			fmt.Fprintf(w, "node %d has no identity and will not vote: run `wirepaxos acceptor init` on its "+
				"machine, and write the line that it prints under the [[node]]\n", n.ID)
		}
	}
	if isMissing && (f.Storage == StorageMemory || !f.NamesStorage()) {
		fmt.Fprintln(w, "if all nodes run with --experiment, they need no identities, and do vote")
	}
}

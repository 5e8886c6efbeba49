package cluster

import (
	"cmp"
	"fmt"
	"io"

	"wirepaxos/dataplane"
)

// Explain prints the processes of a cluster file, how they reach each other, and who cannot vote.
func Explain(w io.Writer, f *File) {
	if len(f.Groups) > 0 {
		fmt.Fprintf(w, "%d groups: each process runs all of them, each on a loop of its own\n",
			len(f.Groups))
	}
	if len(f.Groups) > 0 && f.LinkLayer() == LinkEthernet && f.EtherTypes == nil {
		fmt.Fprintln(w, "a NIC cannot tell the frames of these groups apart: "+
			"write ethertypes = [...] with one for each, or link = \"udp4\"")
	}
	for _, g := range f.Split() {
		explainGroup(w, g, f.Transport == TransportAFXDP &&
			(f.EtherTypes != nil || f.Link == LinkUDP4 && len(f.Groups) > 0))
	}
	explainIdentities(w, f)
}

// explainGroup prints the endpoints of a group. With steer it adds the commands that steer the
// group's frames to its NIC queue.
func explainGroup(w io.Writer, f *File, steer bool) {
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
		fmt.Fprintf(w, "endpoint %s on host %s%s, one process:\n", e.Key, e.Host, core)
		for _, n := range e.Nodes {
			fmt.Fprintf(w, "  node %d: %v\n", n.ID, n.Roles)
		}
		if steer {
			frames := fmt.Sprintf("--ethertype 0x%04X", f.EtherType)
			if f.Link == LinkUDP4 {
				frames = fmt.Sprintf("--udp-port %d", e.Port)
			}
			fmt.Fprintf(w, "  steer its frames: wirepaxos nic steer %s %s --queue %d\n",
				cmp.Or(e.Interface, "INTERFACE"), frames, e.Queue)
		}
		for _, other := range ends {
			if other.Key != e.Key && f.Transport != TransportUDP &&
				SameHost(e, other) {
				fmt.Fprintf(w, "  reaches %s through shared memory\n", other.Key)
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
	for _, n := range f.Acceptors() {
		if n.Identity == 0 && !n.Spare {
			fmt.Fprintf(w, "node %d has no identity and will not vote: run `wirepaxos acceptor init` on its "+
				"machine, and write the line that it prints under the [[node]]\n", n.ID)
		}
	}
}

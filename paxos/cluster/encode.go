package cluster

import (
	"bytes"
	"fmt"

	"wirepaxos/dataplane"
)

// Encode returns the file as a cluster.toml: every setting with a comment, and each node's
// non-default keys. Parse returns the same configuration again. For a file that was a paxos.conf, a
// comment tells the old name of each node. A file of FromPeers has only non-default settings.
func (f *File) Encode() []byte {
	var b bytes.Buffer
	if f.Cluster == 0 && f.bootstraps {
		b.Write(f.encodeShort())
	} else {
		f.encodeSettings(&b)
	}
	for _, n := range f.Nodes {
		if !f.isReserved(n) {
			f.encodeNode(&b, n)
		}
	}
	return b.Bytes()
}

func (f *File) encodeSettings(b *bytes.Buffer) {
	fmt.Fprintf(b, "%-11s = \"0x%016x\" # frames of other clusters are ignored\n", "cluster",
		f.Cluster)
	for _, s := range f.settings() {
		comment := s.allowed
		if s.meaning != "" {
			comment = s.meaning + ": " + comment
		}
		fmt.Fprintf(b, "%-11s = %s # %s\n", s.key, s.value, comment)
	}
	var retired []string
	for _, n := range f.Retired {
		retired = append(retired, fmt.Sprintf("%d=0x%016x", n.ID, n.Identity))
	}
	if retired != nil {
		fmt.Fprintf(b, "%-11s = %s # removed initial members\n", "retired", joined(retired, "%q"))
	}
	fmt.Fprintln(b, "\n[timing]")
	b.WriteString("# Lower bounds: on far or congested links, timers follow the measured round trip.\n")
	for _, t := range f.Timing.fields() {
		fmt.Fprintf(b, "%-14s = \"%s\"\n", t.key, *t.value)
	}
}

func (f *File) encodeNode(b *bytes.Buffer, n Node) {
	b.WriteString("\n[[node]]")
	if name, ok := f.confNameOf(n); ok {
		fmt.Fprintf(b, " # was %s %d", name.roles, name.number)
	}
	b.WriteByte('\n')
	roles := n.Roles.Names()
	if n.Roles.Has(Replica) {
		roles = append([]string{"replica"}, (n.Roles &^ Replica).Names()...)
	}
	for _, k := range []struct {
		key, value string
		there      bool
	}{
		{"id", fmt.Sprint(n.ID), true},
		{"roles", joined(roles, "%q"), true},
		{"identity", fmt.Sprintf("\"0x%016x\"", n.Identity), n.Identity != 0},
		{"spare", "true # no vote until `wirepaxos admin members` lets it in", n.Spare},
		{"interface", fmt.Sprintf("%q", n.Interface), n.Interface != ""},
		{"queue", fmt.Sprint(n.Queue), n.Queues == nil && n.Queue != 0},
		{"queues", joined(n.Queues, "%d"), n.Queues != nil},
		{"mac", fmt.Sprintf("\"%s\"", n.MAC), !n.MAC.IsZero()},
		{"ip", fmt.Sprintf("%q", n.Advertised()), n.Advertised() != ""},
		{"bind", fmt.Sprintf("%q", n.Bind), n.Bind != ""},
		{"port", fmt.Sprint(n.Port), n.Ports == nil && n.Port != 0},
		{"ports", joined(n.Ports, "%d"), n.Ports != nil},
		{"core", fmt.Sprint(n.Core), n.Cores == nil && n.Core != dataplane.NoCore},
		{"cores", joined(n.Cores, "%d"), n.Cores != nil},
		{"host", fmt.Sprintf("%q", n.Host), n.Host != ""},
		{"idle", fmt.Sprintf("%q", n.Idle), n.Idle != ""},
		{"endpoint", fmt.Sprintf("%q", n.Endpoint), n.Endpoint != ""},
	} {
		if k.there {
			fmt.Fprintf(b, "%-9s = %s\n", k.key, k.value)
		}
	}
	if n.Identity == 0 && n.Roles.Has(Acceptor) && !n.Spare && !f.bootstraps {
		b.WriteString("# identity = \"0x…\" # without it this acceptor does not vote: " +
			"run `wirepaxos acceptor init` on its machine\n")
	}
}

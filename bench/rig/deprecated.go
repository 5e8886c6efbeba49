package rig

import (
	"io"

	"wirepaxos/internal/dataplane/doctor"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/host"
)

// These functions have moved to other packages. The wrappers remain for compatibility.

// Deprecated: use control.DescribePort.
func DescribePort(p *control.PortStatus) string { return control.DescribePort(p) }

// Deprecated: use cluster.Explain.
func Explain(w io.Writer, f *cluster.File) { cluster.Explain(w, f) }

// Deprecated: use cluster.FreePorts.
func FreePorts(n int) (uint16, error) { return cluster.FreePorts(n) }

// Deprecated: use cluster.Replicas.
func Replicas(replicas int) []cluster.Node { return cluster.Replicas(replicas) }

// Deprecated: use cluster.LocalFile.
func LocalFile(replicas int) (*cluster.File, error) { return cluster.LocalFile(replicas) }

// Deprecated: use cluster.StartText.
func StartText(f *cluster.File, program, path, state string) string {
	return cluster.StartText(f, program, path, state)
}

// Deprecated: use cluster.Quote.
func Quote(word string) string { return cluster.Quote(word) }

// Deprecated: use host.AddNeed.
func AddNeed(need *doctor.Need, f *cluster.File, ends []cluster.Endpoint, groups int) {
	host.AddNeed(need, f, ends, groups)
}

// Deprecated: use host.EndpointsHere.
func EndpointsHere(f *cluster.File) ([]cluster.Endpoint, error) { return host.EndpointsHere(f) }

// Deprecated: use host.EndpointsOf.
func EndpointsOf(f *cluster.File, ids []uint16) ([]cluster.Endpoint, error) {
	return host.EndpointsOf(f, ids)
}

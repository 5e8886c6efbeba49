// Package cluster describes a cluster: its nodes and its settings.
//
// Most programs only call [FromPeers] with the same list on every machine, and pass the result to
// package replica. Other clusters have a file.
//
// The life of a file:
//
//  1. New generates a cluster id, the operator adds nodes, and Encode writes cluster.toml. All
//     machines get the same file.
//  2. Load reads and validates it. An error is one line with the file, the line number, and what to
//     write instead.
//  3. A command applies its flags and calls Validate again. Errors still have line numbers.
//  4. Split returns the file as each of its groups sees it.
//  5. Endpoints returns the processes: an address each, with the nodes that run there.
//
// Load also reads the paxos.conf files of Kernel Paxos and libpaxos (conf.go), and Encode then
// converts them.
//
// DrawIdentity gives an acceptor of a cluster file the right to vote, before the cluster starts.
//
// The next version must read all files that this one writes, and those of earlier releases, with
// the same meaning: a node with another Settings, or with another AcceptorsDigest than its log has,
// is kept out of its cluster.
//
// Nothing in this package belongs on a hot path.
package cluster

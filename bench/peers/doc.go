// Command wirepaxos-peers measures other replication libraries on this machine, under the load of
// wirepaxos' bench.
//
//	wirepaxos-peers list                                  the systems and their versions
//	wirepaxos-peers etcd [--outstanding N] [--size N] …   one run of etcd/raft
//
// It is a module of its own, so that wirepaxos does not depend on these libraries.
//
// The life of a run:
//
//  1. The runner (cluster.go) starts a copy of this program for each node and the client. Each is
//     on a host of a lab, or on 127.0.0.1 (network.go). The runner sends commands to their standard
//     input and reads answers from their standard output, one JSON object a line.
//  2. Each node (node.go) runs one replica. The first campaigns at once. The runner waits until all
//     agree on a leader.
//  3. The client (load.go) sends values to the leader's front end (front.go), in a closed or an
//     open loop over one TCP connection. The leader answers a value when it has applied it.
//  4. All report their resource usage at the begin and the end of the measurement. The runner
//     kills them, and writes a bench.Point with one Run to its standard output.
package main

// Package rig serves only this project's programs and tests: it runs and measures a whole cluster
// on this machine.
//
//  1. A Config says what to run: it is a plain struct. Plan lays the cluster out: which nodes share
//     a process, a host and a core.
//  2. Start builds the network and the cluster file, and starts the servers. Over AF_XDP each
//     process is on a host of a lab, a network of namespaces (package netlab); over UDP too, or on
//     127.0.0.1 where no lab can be built; over memory all nodes are in one process.
//  3. Load starts the client, which submits values. Meanwhile a Process may be killed, paused and
//     started again; Strike injects such a fault into the leader and measures the failover.
//  4. Check waits for the end of the load and for the learners, and returns the report.
//  5. Stop ends all processes and removes everything that Start made.
//
// Each Process is either wirepaxos with a role's subcommand, as an operator runs it, or a goroutine
// of this process (memory transport). A Cluster observes it only through its control socket.
//
// The other side of that socket is a host.Host. A Host of this package adds instrumentation: its
// learners tally their deliveries, and its clients submit loads.
package rig

// Package node runs the roles of one process on a poll loop, and connects them to ports and disks.
//
// A program describes its nodes in a Spec and opens a Process. Open checks the Spec and opens ports
// and state directory. Run runs the loop on the calling goroutine until another one calls Stop.
// Learners and clients then leave the cluster. Close releases everything. A Process is one loop and
// one group: a program that runs several groups opens one for each. If the cluster file has no
// cluster id, Found completes the Spec before Open.
//
// The application of a learner is Spec.Deliver, which gets every value once, in the same order on
// every learner. A Source submits values, and a Reader serves linearizable reads. They run on the
// loop, so they must not block. Spec.States saves and restores the application's state: a learner
// that is far behind catches up by snapshot transfer while the cluster keeps running.
//
// # Parts
//
// A Node runs on the loop, and a steady-state cycle must not allocate, lock or log. It owns the
// roles (role_*.go), their logs and the buffer pool. A Process is the code of all other goroutines
// (process*.go), which reach the Node through Loop.Inspect. Only its Clients, Roles and
// WithLinkFaults are for the loop: they pass a call on to the Node. Three internal packages do the
// rest:
//
//   - transport has frames, routes, links, keys and the addresses of peers, and knows no role;
//   - roster knows which replicas there are, and where;
//   - wiring opens the ports, and resolves host names.
//
// # A cycle
//
// Each cycle runs to completion (node.go, step.go, dispatch.go):
//
//  1. sendHeld sends the promises and votes whose records have reached the disk.
//  2. receive pulls a burst from each port of the transport, and puts its messages into the inboxes
//     of the roles that they are for. Bootstrap frames go to the roster, and calls to the
//     application.
//  3. step steps each role that has messages or whose deadline has come. Its outbox is sent at
//     once: to a role on this loop through its inbox, which is read in the same cycle, and to any
//     other through the transport. Without a backlog, the frame that a value waits for leaves
//     between two steps (early.go).
//  4. The timers of roster and health reports run, and the writers of the logs are woken.
//  5. Transport.Flush transmits the frames of the cycle, and frees the received ones.
//
// Message.Data points into a received frame until the end of the cycle, or into the memory of the
// role that sent it until that steps again. Every inbox is emptied in each pass over the roles, so
// no message outlives its data. A value or batch of 512 bytes or more lies in the buffer pool
// instead, where all roles use it.
//
// # Disks
//
// With storage "memory" promises and votes are sent at once. With "wal" they wait for the group
// commit of the acceptor's WAL, which another goroutine writes (package storage). Learners
// note what they delivered in the same log, asynchronously. After a restart both resume from it. If
// a quorum is lost, BeginAnew forces a new cluster from the rest (package recovery).
//
// An application's state may have gigabytes. Other goroutines write, read and restore it, and the
// loop only relays it in small parts (package transfer).
package node

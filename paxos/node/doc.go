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
// # A cycle
//
// A Node owns the roles, and its transport owns frames, routes and links. dispatch.go moves
// messages between the two. Each cycle runs to completion:
//
//  1. receive reads a burst of frames from each port. readFrame checks a frame, forwards it if it
//     is for another process of this host too, and decodes its messages. enqueue puts them into the
//     inboxes of the roles that they are for. Invalid input is dropped and counted by reason.
//  2. step steps each role that has messages or whose deadline has come. Its outbox is sent at
//     once: to a role on this loop through its inbox, which is read in the same cycle, to any other
//     through appendMessage, which writes into the frame that is open to that destination.
//  3. flush closes the open frames, transmits them, flushes each port once, and frees the received
//     frames. On a loop that spins, a few votes for a proposer may stay up to 50 µs to share their
//     frame with more: nobody waits for them.
//
// Message.Data points into a received frame until the end of the cycle, or into the memory of the
// role that sent it until that steps again. Every inbox is emptied in each pass over the roles, so
// no message outlives its data.
//
// A value or batch of 512 bytes or more is copied once, from its frames into the loop's buffer pool
// (gather.go). All roles use it there, and frames that carry it on point to it. Authenticated but
// unencrypted frames, and messages that wait in a link's queue, have a copy.
//
// # Routes
//
// The route to each node is chosen at startup, and changes with the roster (roster.go). Nodes of
// this loop have inboxes. Other processes of this host are reached through rings in shared memory:
// a switch does not send a frame back to the port that it came from. All others are reached through
// the NIC. Where processes share a NIC, a frame may arrive on the queue of the wrong one, which
// forwards it through that ring.
//
// Each process on another host has a link (links.go), with congestion control and path MTU
// discovery. Data beyond the congestion window waits in the link's queue, and flush sends it later.
//
// # Disks
//
// With storage "memory" promises and votes are sent at once. With "wal" they wait for the group
// commit of the acceptor's WAL, which another goroutine writes (paxos/internal/storage). Learners
// note what they delivered in the same log, asynchronously. After a restart both resume from it. If
// a quorum is lost, BeginAnew forces a new cluster from the rest (paxos/internal/recovery).
//
// An application's state may have gigabytes. Other goroutines write, read and restore it, and the
// loop only relays it in small parts (package transfer).
package node

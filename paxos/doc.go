// Package paxos is Multi-Paxos as pure step functions: Acceptor, Proposer and Learner, and the wire
// format between them.
//
// The life of a value:
//
//  1. A client sends it in the batch of a Submit, or in fragments if it is larger than a frame. The
//     leading Proposer queues it (onSubmit); any other proposer answers Busy.
//  2. At the end of that step, or when the window has room, the leader gives queued values the next
//     instance (proposeQueued). It keeps them until they are chosen, and sends an Accept to every
//     acceptor and learner (Replicate in package tracker).
//  3. An Acceptor stores the value and votes (accept): once a burst, in ranges of instances, to the
//     leader and the learners. It keeps the value until the low watermark has passed it.
//  4. A Learner keeps the value too, counts votes, and delivers in order what a quorum accepted at
//     the ballot that the value came with (deliver). Deliver gets a view that is valid during the
//     call. The learner then replies to the client.
//  5. Learners report how far they have delivered. The minimum is the low watermark: below
//     it everyone frees instances.
//
// Data of a received message is a view, valid for one step. A role copies what it keeps into a ring
// of its own, unless the data is in the buffer pool which the roles of a loop share. Data of a
// message in an Outbox is valid until the role's next step.
//
// A role reads no clock, has no random source and does no I/O: time and seed are arguments. It
// allocates when it is created, and later only when the roster changes. No role is safe for
// concurrent use.
//
// WIRE.md describes the format, and PROTOCOL.md argues why the protocol is safe.
//
// This package holds the roles, in files named for role and job. Their parts are in internal
// packages, listed here from the bottom up. aliases.go re-exports the public names.
//
//	wire      ids, ballots, messages, frames, batches, memberships, and their encoding
//	outbox    the output of a step: messages, WAL records, events
//	ring      values by instance; reassembly of fragments
//	session   client sessions and replies: exactly-once delivery
//	intake    the queue of submitted values: batching, duplicates, backpressure
//	logclock  the replicated clock
//	group     roles, voters, quorums and timeouts
//	window    a proposer's instances in flight; congestion control
//	tracker   sends the Accepts; followers' leases, flow control, loss recovery and trim point
//	phase1    promises, and the values that a new leader must propose again
//	election  failure detection, pre-vote, heartbeats, leadership transfer
//	votes     a learner's instances, with their values and votes
//	repair    a learner's requests for what it has missed
//	register  a learner's lease and its reports of progress
//	reads     the read index
//	thrifty   which messages may wait; the transport of package node delays them
//
// Each rule of the protocol has a script under testdata. network_test.go runs whole groups on a
// network that loses, duplicates and reorders messages, with a checker that shares no code with the
// roles.
package paxos

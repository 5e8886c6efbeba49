// Package paxos is Multi-Paxos as pure step functions: Acceptor, Proposer and Learner, and the wire
// format between them.
//
// A service needs only package replica, which steps the roles for it. To step them yourself, make
// each with [NewAcceptor], [NewProposer] or [NewLearner], give each an outbox from [NewOutbox], and
// repeat this whenever messages have arrived, or the role's Deadline has passed:
//
//	out.Reset()
//	role.Step(now, received, out)
//	// Send out.Now. Write out.Log, if the role has a log on disk, and then send out.After.
//
// [FrameWriter] packs messages into a frame, and [ParseFrame] and [Decode] unpack them.
//
// The life of a value:
//
//  1. A client sends it in the batch of a Submit, or in fragments if it is larger than a frame. The
//     leading Proposer queues it; any other proposer refuses it.
//  2. At the end of that step, or when the window has room, the leader gives queued values the next
//     instance. It keeps them until they are chosen, and sends an Accept to every acceptor and
//     learner.
//  3. An Acceptor stores the value and votes: once a burst, in ranges of instances, to the leader
//     and the learners. It keeps the value until the low watermark has passed it.
//  4. A Learner keeps the value too, counts votes, and delivers in order what a quorum accepted at
//     the ballot that the value came with. Deliver gets a view that is valid during the call.
//     The learner then replies to the client.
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
package paxos

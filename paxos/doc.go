// Package paxos is Multi-Paxos as pure step functions: Acceptor, Proposer and Learner, and the wire
// format between them.
//
// The life of a value:
//
//  1. A client sends it in the batch of a Submit, or in fragments if it is larger than a frame. The
//     leading Proposer queues it; any other proposer answers Busy.
//  2. When the window has room, the leader gives queued values the next instance. It keeps them
//     until they are chosen, and sends an Accept to every acceptor and learner.
//  3. An Acceptor stores the value and votes: once a burst, in ranges of instances, to the leader
//     and the learners. It keeps the value until the low watermark has passed it.
//  4. A Learner keeps the value too, counts votes, and delivers in order what a quorum accepted at
//     the ballot that the value came with. Deliver gets a view that is valid during the call.
//  5. Learners report how far they have delivered. The least of these is the low watermark: below
//     it everyone frees instances.
//
// Data of a received message is a view, valid for one step. A role copies what it keeps into a ring
// of its own, unless that lies in the buffer pool which the roles of a loop share. Data of a
// message in an Outbox is valid until the role's next step.
//
// A role reads no clock, draws no random numbers and does no I/O: time and seed are arguments. It
// allocates when it is made and never later. No role is safe for concurrent use.
//
// PROTOCOL.md describes the format and argues why the protocol is safe.
//
// The files:
//
//	types, message             names, limits, the message
//	frame, codec               frames and messages on the wire
//	batch, entries, fragments  what lies in them: values, lists, parts of large values
//	outbox, event              what a step wants done, and what operators should know
//	proposer                   the steps of a proposer
//	proposer_clients           values that wait for an instance
//	proposer_window            phase 2; pace says how much to send, proposer_losses what to repeat
//	proposer_lead              phase 1; promise joins its pages
//	proposer_recover           what phase 1 reported
//	proposer_detect            whether anybody leads; leadership keeps a record for people
//	proposer_learners          registrations; slow says when a learner no longer counts
//	acceptor                   votes, promises, repeats
//	learner                    counting, delivery, repair, state from another learner
//	learner_reads              reads that see all that was answered; acceptor_reads answers them
//	session                    client sessions: each value is delivered once
//	…_time                     the log's clock: who leads it, keeps it and reads it
//	bytering, queue, lease     rings of values, waiting values, registrations
//
// Each rule of the protocol has a script under testdata. bench_test.go runs whole groups on a
// network that loses, doubles and reorders messages, with a checker that shares no code with the
// roles.
package paxos

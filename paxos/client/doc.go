// Package client submits values to a cluster and learns the outcome of each, exactly once.
//
// A Client is a role like the others: a step function without a clock or I/O, which belongs to one
// loop. A program usually gives package node a Source, which submits to the client of that loop:
// see the example there.
//
// The life of a value:
//
//  1. Submit keeps a copy (values.go) and adds it to the open batch. The batch leaves in one Submit
//     message, when it is full or the step ends, to the proposer that is believed to lead. A full
//     link or a busy leader applies backpressure, and values wait (window.go).
//  2. Without an answer the value is sent again under the same sequence: soon where later values
//     are answered (lost.go), else after the retry time (timeout.go). Every learner delivers it
//     once, however many instances it ends up in.
//  3. A learner's Reply ends it: Done is called, and its place in the ring is free.
//
// Each session is opened first, by a value of its own in the log (session.go). Until then its
// values wait in the ring. A session never runs further than paxos.SessionSpan past its oldest
// unanswered value.
//
// Do not submit to a cluster that runs package replica, such as paxoskv. The value is reported as
// delivered, but the state machines drop or misread it: see "Values of other clients" there.
package client

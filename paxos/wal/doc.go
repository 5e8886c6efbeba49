// Package wal is a node's write-ahead log: its acceptor's promises and votes survive a crash, and
// so does what its learner has delivered. It serves only this module's nodes and programs;
// applications use package replica.
//
// The life of a record:
//
//  1. The acceptor's loop appends the records of a step to a ring in memory (Log.Append).
//  2. The writer does a group commit: it writes all pending records to a segment in one piece
//     (Log.Next, Op.Do, Log.Done).
//  3. Once that is on disk, Log.Written has passed the records. The loop then sends the votes
//     and promises that waited for them.
//  4. The learner delivers the instance, and appends a commit record (Log.AppendDelivered).
//  5. The low watermark and the learner's checkpoint pass the instances of a segment. It is free
//     then. Until it is recycled, Log.History reads it for learners that were away.
//  6. After a crash, Recover or Salvage reads the segments. Recovery.Replay hands out the votes,
//     and Recovery.History the delivered instances. Recovery.Doubt says whether the last votes may
//     be missing.
//
// Log has no clock, no goroutine and does no I/O. The loop's side and the writer's side may each
// run on a goroutine of its own. In production a Writer drives the second one, on Files, whose
// writes are on disk when they return (O_DSYNC: no fdatasync follows). It creates and discards
// segments on a further goroutine. A simulator drives the writer's side in virtual time, on a Store
// of its own.
//
// FORMAT.md describes the format and argues why recovery is correct.
package wal

// Package wal is an acceptor's write-ahead log: its promises and votes survive a crash.
//
// The life of a record:
//
//  1. The acceptor's loop appends the records of a step to a ring in memory (Log.Append).
//  2. The writer does a group commit: it writes all pending records to a segment as one group
//     (Log.Next, Op.Do, Log.Done).
//  3. Once the group is on disk, Log.Written has passed the records. The loop then sends the votes
//     and promises that waited for them.
//  4. The low watermark passes the instances of a segment. The next group says so, and once that is
//     on disk too, the segment is recycled.
//  5. After a crash, Recover reads the segments, and Recovery.Replay hands out the records.
//
// Log has no clock, no goroutine and does no I/O. The loop's side and the writer's side may each
// run on a goroutine of its own. In production a Writer drives the second one, on Files, whose
// writes are on disk when they return (O_DSYNC: no fdatasync follows). A simulator does so in
// virtual time, on a Store of its own.
//
// FORMAT.md describes the format and argues why recovery is correct.
package wal

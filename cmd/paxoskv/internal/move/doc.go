// Package move, which only serves the paxoskv program, imports data into a running store and
// exports it, as an ordinary client.
//
// Export requests a snapshot from a replica, validates it as it arrives, and renames the file into
// place when it is complete (export.go).
//
// Import reads keys and then commands: from files (files.go), by replicating a server (follow.go),
// or by scanning one that forbids replication (scan.go). It validates the whole source before it
// deletes a key, using a temporary file if needed (spool.go). A key becomes a SET or RESTORE, plus
// more commands if it is large (put.go). Commands are replayed unchanged, except for expiry times
// and newer commands (replay.go, deadlines.go, downgrade.go). All are sent in batches, and every
// reply is checked (import.go).
//
// A key that the store cannot take may be left out, with all that depends on it (skip.go,
// effect.go). The files of a cluster's shards are added to each other (add.go). A server must have
// all keys (source.go), and the import advises the switch only once the store has its last write
// (lastcheck.go), or that of its master (primary.go).
package move

// Package move brings data into a running store and out of it. It is a client like any other.
//
// Export asks a replica for one frozen state, checks the file as it arrives, and gives it its name
// when it is whole (export.go).
//
// Import reads keys and then commands: from files (files.go), from a server to which it is a
// replica (follow.go), or from one that takes no replica (scan.go). It checks the whole source
// before it deletes a key, if need be in a temporary file (spool.go). A key becomes RESTORE, and a
// large one some commands more (put.go). Commands go on as they came, but for their deadlines and
// for those of newer servers (replay.go, deadlines.go, newer.go). Both are sent in batches, and
// each reply is looked at (import.go).
package move

// Package store is the state of paxoskv: keys with values of Redis's types, and the commands on
// them.
//
// A Store is a replica.Machine: each replica has one, and all of them run the same requests in the
// same order. A request is what came from a client in one burst: some commands that run without
// anything in between.
//
// The life of a request:
//
//  1. The server packs the commands into a Request (request.go) and submits it.
//  2. Apply runs them on every replica (apply.go). It looks each one up in a table (table.go) and
//     calls its function, which finds values by its call (call.go, keys.go).
//  3. After each command, settle counts the memory of what it changed and drops empty values.
//  4. The replies, in the client's version of RESP (reply.go), are the result of Apply.
//
// A command pays for its work before it does it (budget.go). A script or a transaction that the
// budget or another limit stops halfway is taken back (undo.go). A burst that costs much is left
// Unfinished, and the server submits the rest.
//
// A blocking command waits in the state, and the write that brings its element serves it
// (handoff.go).
//
// A request of commands that only read can skip the log: see Store.Read. One whose cost is bounded
// may run on the replica's loop (short.go).
//
// What a command does depends on nothing but the state, the request and the level (level.go). Time
// is the log's clock, and random numbers are drawn from the request's position. A file for each
// type of value has its commands: strings.go, hashes.go, and so on. Keyspace notifications
// are made from what a command has changed (events.go).
//
// # Keys
//
// A database finds its keys in a hash table of small segments (keytable.go). A key with a small
// string is one object without pointers (slot.go), and SET overwrites it in place. Any other key
// has an entry with a value. Only deadlines and the elements of values are in trees.
//
// Scanning: the table keeps its keys in the order of their hashes, whatever its shape and history.
// That is the order of SCAN, KEYS, RANDOMKEY and checkpoints, and a cursor is a hash.
//
// Freezing: Checkpoint copies the root of each table. From then on nothing that exists changes in
// place. The first change of a key copies the key and its value, and one segment with the way to
// it. The copy of a tree costs as little; that of a string takes its length. The store need not
// know when a frozen state is done with: the garbage collector frees what only that state had. It
// also frees what DEL and FLUSHALL drop, so their time does not depend on its size.
//
// Taking back: while a script or a transaction runs, keys that are older than it do not change in
// place either. A record of each slot that was replaced is enough to put it back.
package store

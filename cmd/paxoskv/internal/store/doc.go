// Package store, which only serves the programs, is the state machine of paxoskv: Redis's data
// types and their commands.
//
// A Store is a replica.Machine: each replica has one, and all apply the same requests in the same
// order. A request is a burst of pipelined commands, which run without interleaving.
//
// The life of a request:
//
//  1. The server packs the commands into a Request (request.go) and submits it.
//  2. Apply runs them on every replica (store.go). It looks up each handler in a table (table.go).
//     Handlers access keys through a call (call.go, keys.go).
//  3. After each command, settle counts the memory of what it changed and drops empty values.
//  4. The replies, in the client's RESP version, are the result of Apply (reply.go, result.go).
//
// Work is charged to a budget in advance (budget.go, refund.go). A script or transaction that hits
// the budget or another limit is rolled back (undo.go). An expensive burst is left Unfinished, and
// the server resubmits the rest. Small transactions are commands of a burst (transaction.go).
//
// Blocked commands are part of the replicated state (blocking_waiters.go). The write that adds an
// element serves them (blocking_handoff.go), and the element is put back if the client is gone
// (blocking_giveback.go), unless it was deleted meanwhile (blocking_deleted.go). A blocked XREAD
// is served at the same moment, but waits only on its own replica (blocking_readers.go).
//
// A read-only request can bypass the log: see Store.Read. It does so unless one of its keys is
// about to expire (readclock.go). A request with bounded cost may run on the replica's event loop
// (short.go).
//
// Commands are deterministic: they depend only on the state, the request and the cluster's feature
// level (package feature). Time is the replicated clock (clock.go), and the log position seeds
// random numbers.
// Commands are grouped by data type: cmd_strings.go, cmd_hashes.go, and so on. Keyspace
// notifications (events.go) and cache invalidations (observe.go) are derived from a command's
// changes. Servers also use the log for control messages (note.go, control.go), to choose
// Sentinel's master (primary.go), to count their subscribers (subscribers.go), and to keep values
// for each other (board.go).
//
// # Keys
//
// A database finds its keys in a hash table of small segments (keytable.go). A key with a small
// string or collection is one object without pointers (slot.go, type_packed_collections.go), and
// SET overwrites a string in place. Any other key has an entry with a value. Only expiry times and
// the elements of large values are in trees.
//
// Scanning: the table keeps its keys in the order of their hashes, whatever its shape and history.
// That is the order of SCAN, KEYS, RANDOMKEY and checkpoints, and a cursor is a hash.
//
// Expiry: a key that has ended may wait for its removal (ended.go). Each key has a version, by
// which a transaction tells that it was written or has ended (watch.go).
//
// Snapshots: Checkpoint copies the root of each table, and all existing data becomes copy-on-write.
// The first write to a key copies the key, its value, and one segment with its path from the root.
// Copying a tree is as cheap; copying a string or a small collection is linear in its length.
// Snapshots need no release, since the garbage collector frees them. It also frees what DEL and
// FLUSHALL drop, so their time does not depend on the size of the data. A Defragmenter moves the
// survivors of a large deletion together (defrag.go).
//
// Rollback: during a script or transaction, older keys are also copy-on-write. So the undo log only
// has to record each replaced slot.
//
// # Compile time
//
// The compiler instantiates a generic type again in every package that can reach it from a name it
// uses: through fields, the signatures of methods, or inlined code. For the B-trees of this package
// that takes ten seconds each time. So the exported types hold the store's data and the commands'
// handlers behind interfaces. TestOnlyStoreCompilesTrees checks the importers.
package store

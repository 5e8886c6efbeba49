// Package server, which only serves the paxoskv program, is the Redis front end of a replica.
//
// The life of a command:
//
//  1. The connection's goroutine reads and parses a burst: the pipelined commands that arrive in
//     one read (input.go).
//  2. The server answers connection and administration commands itself (table.go).
//  3. The other commands become one store request (conn.go). A read-only request runs locally once
//     the replica has reached the read index. Any other goes through the log (requests.go).
//     Small transactions share that request (transaction.go).
//  4. The replies are sent in one write that does not wait (wire.go). The connection queues the
//     rest (outbox.go) and reads again. Its commands take effect in order.
//
// A plain TCP connection that keeps sending common commands moves to the event loop of the
// replica, which then does all four steps (loop.go, package eventloop).
//
// A blocking command waits in the store, and its connection collects the reply (block.go,
// follow.go).
// Pub/Sub messages go through the log, and each replica delivers them to its own subscribers
// (hub.go) through per-client queues (outbox.go). Subscriptions begin and end at log entries too,
// and the store counts them (registry.go). Each replica also invalidates its own clients' caches
// (tracking.go). Commands about clients and subscribers query all replicas (notes.go), as does
// full-disk detection (disk.go). An export streams a copy-on-write snapshot (export.go).
//
// The number of connections (admit.go) has a limit (limits.go). All memory that clients take
// besides the data is charged to one account (account.go). Long commands and replies wait for their
// turn (admission.go), and the largest clients of a full account are closed (buffers.go). The
// replicas keep their sizes (maxmemory.go) and CLIENT PAUSE in the replicated state (board.go).
//
// To clients with Sentinel support each replica is a Sentinel (package sentinel). A replica may
// have two more ports, on which it is only a Sentinel or only a read-only copy (ports.go).
//
// Without a quorum, requests fail at once. If the quorum is lost with a write in flight, its
// outcome may be unknown, and then the connection is closed. Once it is back (quorum.go), the
// server owes the store's clock a catch-up (debt.go, catchup.go).
package server

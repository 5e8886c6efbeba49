// Package server serves Redis clients from a replica of the store.
//
// The life of a command:
//
//  1. The goroutine of a connection reads a burst and takes commands out of it (input.go).
//  2. The server answers those about the connection and the server itself (table.go lists them).
//  3. The others of the burst become one request for the store (conn.go). If they only read, the
//     replica runs them once it has all that was answered anywhere. Else they go through the log
//     (quorum.go).
//  4. The replies are written in one go. Then the connection reads again: its commands take effect
//     in their order.
//
// A plain TCP connection that keeps sending common commands (store.Common) moves to the
// loop of the replica (lodge.go, socket.go). The loop then does all four steps, and no other thread
// wakes up (front.go). The clients of a cycle share one read round (front_reads.go) and one request
// (front_writes.go). The loop gives a connection back to its goroutine for anything else: another
// command, a large one, an error, or replies that the socket does not take at once.
//
// So no client holds the loop. A cycle reads 256 KB from 128 sockets at most, never waits for one,
// and applies commands for half a millisecond. A request runs there only if what it touches of
// values is less than 256 KB. Any other runs on the replica's goroutine, while the loop votes on.
//
// A command that has to wait for an element runs in the log, finds nothing, and runs again when
// there is one (block.go). Messages go through the log, and each replica hands them to its
// subscribers (hub.go), through a buffer of each (outbox.go). Answers about clients and subscribers
// cover all replicas (notes.go), and so does the search for a full disk (disk.go). An export is
// written from a frozen state, by the goroutine of its connection (export.go).
//
// To clients with Sentinel support each replica is a Sentinel (package sentinel). A replica may
// have two more ports, on which it is only a Sentinel or only a read-only copy (ports.go).
//
// While the replica reaches no quorum, clients are told so at once. If the quorum is lost while a
// request is under way, nobody may know whether it was applied: then the connection closes.
package server

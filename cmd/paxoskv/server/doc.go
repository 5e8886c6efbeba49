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
// A plain TCP connection that keeps sending common commands moves to the event loop of the
// replica, which then does all four steps (loop.go, package eventloop).
//
// A command that has to wait for an element is parked in the store, and its connection collects
// the reply (block.go). Messages go through the log, and each replica hands them to its
// subscribers (hub.go), through a buffer of each (outbox.go). Answers about clients and subscribers
// cover all replicas (notes.go), and so does the search for a full disk (disk.go). An export is
// written from a frozen state, by the goroutine of its connection (export.go).
// Each replica invalidates the caches of its own clients (tracking.go, tracker.go).
//
// To clients with Sentinel support each replica is a Sentinel (package sentinel). A replica may
// have two more ports, on which it is only a Sentinel or only a read-only copy (ports.go).
//
// While the replica reaches no quorum, clients are told so at once. If the quorum is lost while a
// request is under way, nobody may know whether it was applied: then the connection closes.
package server

// Package transport moves the messages of one process to and from all others. It owns frames,
// routes, links, keys and the addresses of peers, and knows no role: the node pulls messages from
// it, and hands messages to it. A Transport belongs to one loop.
//
// # A cycle
//
//  1. SetNow gives the time of the cycle.
//  2. Poll reads a burst of frames from a port. NextFrame checks one, and forwards it if it is for
//     another process of this host too. NextMessage decodes its messages (receive.go). Invalid
//     input is dropped and counted by reason.
//  3. Send and SendMany write a message into the frame that is open to its destination (send.go).
//     Push may send the frames that are due before the cycle ends.
//  4. Flush closes the open frames, transmits them, flushes each port once, and frees the received
//     frames. Messages that nobody waits for may stay in an open frame, to share it with more.
//     Package thrifty says which ones.
//
// A received message points into its frame, so it is valid until Flush. A sent message is copied
// before Send returns, unless it lies in the loop's buffer pool. A value or batch of 512 bytes or
// more is copied there once, from its frames, and frames that carry it on point to it (gather.go).
// With a key, only an encrypted frame points to a long batch, which is encrypted once for all its
// receivers (shared.go). Other frames with a key, and messages in a link's queue, have a copy.
//
// A frame that outgrows its packet may become a long one, which is cut into packets when it closes.
// NextFrame returns Nothing for each of them but the last (long.go).
//
// Bootstrap frames and calls share the ports, but have no stream and no link. They bypass the open
// frames (direct.go).
//
// # Routes
//
// The route to each node is chosen at startup, and changes with Relist (routes.go). Other processes
// of this host are reached through rings in shared memory: a switch does not send a frame back to
// the port that it came from. All others are reached through the NIC. Where processes share a NIC,
// a frame may arrive on the queue of the wrong one, which forwards it through that ring.
//
// Each process on another host has a link (links.go), with congestion control and path MTU
// discovery. Data beyond the congestion window waits in the link's queue, and Flush sends it later.
// Such a peer may move to another address (roam.go), run twice (duplicates.go), or resume from a
// snapshot of its memory (resume.go).
package transport

// Package link is the layer below the roles. For each other process it measures the round trip,
// keeps a congestion window, paces, does path MTU discovery, chooses the length of frames, and
// retransmits lost data where that pays. PROTOCOL.md, "Links".
//
// The life of a frame:
//
//  1. A role sends a message. Control messages go into a frame at once, and so does data while the
//     link is Clear. Other data is copied into a queue (Push), and leaves as the window and the
//     pacer allow (Next, Take).
//  2. The node closes the frame. It adds an acknowledgement if one is due (Ack), and reports the
//     frame (Sent).
//  3. The other end notes the frame's number (Received) and acknowledges it.
//  4. OnAck resolves frames in the order in which they left. A frame that arrived frees its part of
//     the window and of the queue. The queued messages of a lost one are queued again.
//
// This is not a reliable stream. It orders nothing, and forgets its queue when the peer restarts or
// falls silent. Roles retry unanswered messages; State tells them whether anything was lost, and
// how long to wait.
//
// The package has no I/O and no clock, allocates only in constructors, and belongs to one loop.
// Times are nanoseconds.
package link

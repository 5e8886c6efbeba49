// Package dataplane runs tasks on polling threads and moves bursts of frames in and out of them.
//
// A Port is one queue of a NIC, or a stand-in for one. The packages below this one open ports:
// afxdp (AF_XDP sockets), udp (the kernel's sockets) and mem (rings between two loops). A Loop
// calls one Task over and over on one thread. The task is the protocol; this package knows nothing
// of it.
//
// The life of a frame, within one cycle of the task:
//
//  1. RxBurst hands out the frames that have arrived. The task reads them in place, in the port's
//     memory, and owns them until it calls Free.
//  2. Alloc hands out empty frames. The task writes the payload in place and sets the peer.
//  3. TxBurst takes frames to send, and the port recycles them. Those that it does not take still
//     belong to the task.
//  4. Flush, once at the end of the cycle, makes the driver send.
//
// The life of a port: open it, list it in LoopConfig.Ports, use it only in that loop's task, close
// it after Run has returned.
//
// The life of a loop: NewLoop, Run on a goroutine of its own, Stop. Other goroutines access the
// loop's state, including its ports, through Inspect. After a cycle without work the idle strategy
// spins, yields, backs off or blocks.
//
// A port sends and receives packets as a NIC does. Packets may be lost, and some links reorder or
// duplicate them: a port never acknowledges, retransmits or fragments. Link headers belong to the
// port; a task sees payloads, and its peers as small numbers. On the hot path a port never blocks,
// allocates or logs: it counts errors (Counters). Every port passes the conformance suite in
// package porttest, and so should one of your own.
package dataplane

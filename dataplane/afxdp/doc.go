// Package afxdp implements dataplane.Port over an AF_XDP socket: one queue of one interface. Names
// in quotes are sections of the kernel's Documentation/networking/af_xdp.rst.
//
// # A port
//
// Open reads the interface (nic.go), attaches or joins the XDP program that redirects our packets
// to sockets (steering.go, attach.go, program.go), maps a socket's rings and binds it (socket.go,
// ringmaps.go). If it fails it leaves nothing behind, and its Error says what to do. Close undoes
// it. The kernel detaches the program when the last process that uses it ends, however it ends,
// unless the program is pinned (pin.go).
//
// A port outlives its interface. A watcher goroutine (watch.go) reports when the interface goes
// down or disappears, and binds the queue again when it is back. The loop takes over the new rings
// between two bursts (handover.go). It also replaces a socket that can no longer busy-poll
// (polling.go).
//
// # A frame
//
// The UMEM is cut into cells of 2,048 or 4,096 bytes, which the kernel calls chunks. A cell is
// always in one of these places:
//
//	pool ── refill ──▶ fill ring ──▶ kernel ──▶ RX ring ── RxBurst ──▶ caller ── Free ──▶ pool
//	pool ── Alloc ──▶ caller ── TxBurst ──▶ TX ring ──▶ kernel ──▶ completion ring ── reap ──▶ pool
//
// The pool is a stack: the cells used last are still in the caches. Both directions share it, and
// each has a reserved share (cells.go).
//
// The payload of a packet to send begins at payloadAt in its cell, after headroom for the headers.
// The kernel writes a received packet XDP_PACKET_HEADROOM bytes into its cell.
//
// A multi-buffer port can send the end of a frame from shared memory after the cells
// (scatter-gather, tails.go). layout.go decides whether it does.
//
// Packets that arrive on another queue go to the kernel. A packet socket receives them there, and
// RxBurst copies them into cells of the pool (slowpath.go). So a port works on a NIC that was not
// told where to deliver them, and steering only makes it faster.
//
// The XDP program drops our packets while half of the kernel's cells wait in the RX ring. So a
// process that hangs neither fills that ring nor takes the queue's last buffers (credit.go).
//
// # Rings and kicks
//
// The producer of a ring writes entries and then stores its index; the consumer loads that index
// and then reads the entries ("Rings"). Atomic loads and stores keep this order. The port has
// copies of all indices, so that most calls do not touch the cache lines shared with the kernel.
//
// The hot path makes a system call, a kick, only if a ring's need_wakeup flag is set
// ("XDP_USE_NEED_WAKEUP bind flag"). In copy mode that of the TX ring always is. So it is with
// Intel's drivers in zero-copy mode, where new packets get one kick (kickBackoff). A port that
// busy-polls always kicks, since its system calls run the driver.
//
// # Limits
//
//   - A packet has to fit a cell after the headroom: 1,792 or 3,840 bytes with its headers. With
//     Config.MTU it may have three cells (long.go).
//   - A NIC that strips VLAN tags hides them from XDP, and one that filters them drops ours. Turn
//     rx-vlan-offload and rx-vlan-filter off.
//   - IPv4 packets with options, and fragments, go to the kernel.
//   - On a udp4 link the port relies on the kernel to resolve next hops (neighbours.go).
//   - The NIC spreads multicast packets over its queues by rules of its own.
package afxdp

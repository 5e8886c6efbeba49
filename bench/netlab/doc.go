// Package netlab serves only this project's programs and tests: it builds a lab, a network of
// namespaces and veth pairs on one machine, to run a cluster without a NIC.
//
// The life of a lab:
//
//  1. Up claims the lab's name in a state file under /run/wirepaxos/lab, then makes one network
//     namespace per host (wp-LAB-HOST) and one for the switch (wp-LAB-sw), a veth pair per host
//     (wp0 in the host's namespace, s0, s1, … in the switch's), fixed addresses, and permanent
//     neighbour entries, so that no ARP is needed. It returns when every link has a carrier.
//  2. A frame that a host sends on wp0 arrives at its switch port. The XDP program there looks up
//     the destination MAC and redirects the frame, on the sender's core, to the destination's
//     switch port. It leaves at the other end of that pair, into an AF_XDP socket or the host's
//     kernel. Multicast and broadcast go to all hosts but the sender. The switch drops frames for
//     unknown hosts.
//  3. A classifier on the same switch port handles the frames that XDP alone cannot: duplicated
//     ones, and those for a host with several queues. The host's rules choose the queue
//     (HostSpec.Steer), as a NIC's flow director would.
//  4. The XDP program copies a frame that is to be delayed to a ring. The serving process reads
//     the ring and sends the frame when it is due. A frame that crosses a Link goes the same way:
//     the process gives it the link's round trip, rate, queue and MTU. No qdisc is needed.
//  5. Down ends the processes that Start started, removes links and namespaces, and last the state
//     file.
//
// On a kernel that cannot delay, duplicate, cut or steer, the lab works without that; a call that
// asks for it returns an error. Before Linux 5.14 the classifier forwards every frame.
//
// Two hosts with one queue each and no faults share one veth pair, without a switch. With
// Spec.Bridge a bridge of the kernel takes the place of the switch.
//
// # Ownership
//
// The process that called Up owns the lab and must call Down before it ends; cancelling Up's
// context does the same. If it dies without Down, the lab is stale: Down, or the next Up of its
// name, removes it. The labs of a test that has called Need do not outlast its binary.
//
// Detach leaves the lab running without an owner. Its programs live as long as the links do, so
// forwarding, dropping, duplicating and cutting need no process. Delaying needs one: the owner, or
// after Detach a process that calls Serve.
//
// The state file has the start time of each process, so that no signal reaches a process that was
// given a recycled PID.
//
// # Differences from a NIC
//
// The switch runs in the softirq of the sender. If more threads spin than there are cores, the
// kernel moves that work to ksoftirqd, which has to wait for a core: a frame then takes
// milliseconds or more. Give a lab no more spinning loops than the machine has cores.
//
// With a switch the kernel does checksums and segmentation in software, since XDP would lose a
// checksum that is left to the NIC. A direct pair and the links of a bridge keep their offloads.
// IPv6 is off. Programs in a lab should ask netlink for their interface: sysfs shows the namespace
// of the process that mounted it. /run/netns stays mounted on itself, as `ip netns add` leaves it.
package netlab

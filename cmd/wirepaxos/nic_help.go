package main

// nicDetails has the rare cases of nic.md.
const nicDetails = `If an interface is set down, loses its link or is unplugged, its node logs that
and waits. When an interface with the same name and address is back, the node
binds its queue again.

Memory:

Zero-copy with an MTU above 1500 needs UMEM chunks of 4,096 bytes (chunk = 4096)
on all nodes. A node chooses that size by itself for jumbo frames, and on
Intel's 82576, 82599 or X520, I210 and I225. A queue then needs 16 MiB of locked
memory, or eight hugepages. Amazon's own ena needs that size at any MTU. A node
chooses it there if its locked memory is unlimited, as for root, and hugepages
is not "on". Otherwise set chunk = 4096.

In zero-copy mode, an RX ring of 2,048 descriptors ("ethtool -g") doubles the
memory of a queue, and a ring of 4,096 doubles it again. If a node cannot get
that much memory, it makes more system calls.

With an mtu above 3776, a queue takes 8 MiB more, so that it can send long
values without a copy. That needs CAP_IPC_LOCK or "ulimit -l unlimited". Without
either, the node copies the values.

On a NIC that can have several queues, or with a VLAN, the slow path takes 2 MiB
of the kernel's memory, and up to three times as much for jumbo frames. It grows
with the queue's memory.

Routes:

With the link udp4, the route to a peer may have an IPv6 gateway, as with BGP
unnumbered, or a nexthop object. Of a multipath route the node uses one path on
its interface for each peer.

If another machine takes over a peer's IP address, the node sends to the new
machine after that machine's first ARP request, or when the old ARP entry
expires. With the kernel's defaults, that takes at most a minute.

To make the kernel resolve the next hop, a node sends it an empty datagram to
UDP port 9, about twice a minute. The local firewall must let this datagram out,
over IPv6 for an IPv6 gateway.

VLANs and multicast:

The setting "vlan = 7" tags every packet. If you set it, also run "wirepaxos nic
tune eth1 --keep-vlan-tags". A NIC that strips tags hides them from XDP, so its
frames take the slow path, and "admin status" names that command. Many NICs also
drop packets whose tag belongs to no VLAN interface. A virtio NIC cannot be told
to keep tags, so give it a VLAN interface: "ip link add link eth1 name eth1.7
type vlan id 7".

With the setting multicast the leader sends each Accept once, except over UDP.
Some switches need the multicast address configured, and some flood every port.
To steer such frames to a queue, use a rule for the EtherType.`

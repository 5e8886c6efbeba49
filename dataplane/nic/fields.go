package nic

// InterfaceFields documents the fields of an Interface as JSON. A test compares both.
const InterfaceFields = `
  name
  index                           in its network namespace
  kind                            "device" for hardware; else "veth", "vlan", "bond" and so on
  driver, bus                     "" if there is none; bus is like "0000:3b:00.0"
  mac, mtu
  up, running                     whether it was set up, and whether it has a link
  speed_mbps                      0: unknown
  numa_node                       -1: none, or unknown
  queues.combined                 queues that both receive and send
  queues.rx, queues.tx            queues that only receive, or only send
  queues.max_combined             the maximum that the driver supports
  queues.max_rx, queues.max_tx
  queues.from_driver              false: the driver does not say, and the kernel allocated these
  xdp.known                       false: the driver's features are unknown; ignore the other fields
  xdp.native                      a program can run in the driver
  xdp.zero_copy                   the driver has it; MTU, queues or settings may still prevent it
  xdp.lacks                       options that a virtual machine's NIC lacks for zero-copy (QEMU)
  xdp.features                    the kernel's words: "basic", "redirect", "xsk-zerocopy", ...
  xdp.zero_copy_max_segments      buffers of one zero-copy packet
  xdp.zero_copy_bug               why mode "auto" avoids the driver's zero-copy, or ""
  program                         null: no XDP program is attached
  program.id, program.name
  program.ours                    roles share it
  program.native                  it runs in the driver
  pinned                          the program stays while no role runs (nic attach)
  holders[].queue                 a queue that has an AF_XDP socket
  holders[].processes[].pid       of which process; the list is empty if it is not visible
  holders[].processes[].command
  holders[].candidate             it is one of these processes; the kernel does not say which
  rules[].place                   of an ntuple rule in the NIC's table
  rules[].match                   "EtherType 0x88B5", "UDP port 7471 of 10.0.0.1", "other packets"
  rules[].queue                   -1: dropped; -2: to a virtual function or an RSS context
  holders_unknown                 the kernel does not report all holders
  unread.driver, unread.queues    why that part could not be read, or ""
  unread.program, unread.rules
  default_route                   it carries a default route in use, itself or below another
  changed                         settings that nic restore would put back
  notes                           what could not be read, and why`

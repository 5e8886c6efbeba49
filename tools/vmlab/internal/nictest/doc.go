// Package nictest serves only vmlab. It tests ports on real drivers in a virtual machine: two NICs
// with zero-copy on one wire, and others without.
//
// WIREPAXOS_NICS=NAME,NAME names the two NICs. WIREPAXOS_PLAIN_NICS=NAME=OPTION+OPTION,... names
// those without zero-copy, with the QEMU options that they lack. WIREPAXOS_PROGRAM is the path of
// wirepaxos. With WIREPAXOS_README, the path of the project's README.md, WIREPAXOS_NICS names four
// NICs. WIREPAXOS_DISK is a directory on the disk of a guest with a stock kernel, whose tests need
// no NIC. Tests that lack what they need are skipped.
//
// virtio_net as a module has a bug in Linux 6.13 to at least 7.3. The header of every packet that a
// zero-copy socket sends is a variable of the module, but is mapped as if it were in the kernel's
// image. So the device reads the header at a wrong physical address: the module's address less
// 0xffffffff80000000 without KASLR, here 0x40403000. If there is no memory, QEMU reports "virtio:
// bogus descriptor or out of resources" and the device is dead; if there is, it takes whatever is
// there for a header, and drops or changes packets. vmlab gives the machine 2 GiB and the kernel
// only the lower half (mem=1G, nokaslr), so that the device reads zeros, which is right. On other
// machines such a NIC is not fit for zero-copy. So mode "auto" takes copy mode (quirk.ZeroCopyBug),
// and the tests that need zero-copy name it.
//
// Lines "figure NAME NUMBER" and "got MODE: TEXT" are results for vmlab.
package nictest

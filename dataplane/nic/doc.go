// Package nic shows network interfaces as a poll-mode program sees them, and sets one up for poll
// loops. `wirepaxos nic` prints what it does. The package serves only this module's packages and
// programs.
//
//   - List reads driver, queues, XDP support, steering rules, and who holds which queue.
//   - Attach pins our XDP program, so that it stays while no node runs; Detach removes the pins.
//   - Steer makes one kind of packet arrive on one queue, by an ntuple rule or, for UDP, by the RSS
//     indirection table. SteerAll does so for several queues.
//   - Tune sets queues, rings, coalescing and what busy polling needs, and keeps the NIC's
//     interrupts off the cores of loops.
//   - Retune keeps that true while a node runs: drivers forget settings, and a loop may not poll.
//   - PrepareXDP turns off the offloads that an XDP program would turn off for good.
//   - Restore undoes Steer, Tune and PrepareXDP.
//
// Steer and Tune write the old values to an undo log and sync it before their first change
// (undo.go), so that Restore also works after a crash. Settings do not survive a reboot; the log
// names the boot and the interface that it belongs to, and is dropped if they differ.
//
// A setting that the driver does not have is reported and skipped. If the driver refuses a change,
// the command reports it, makes the others and returns ErrPartly.
//
// Every change is reported before it is made. An interface whose default route is in use is
// changed only with Options.Force.
//
// Tested on veth, and on virtio_net, igb, e1000e and vmxnet3 in QEMU. Rules, and the quirks of
// other drivers, were tested against fakes only.
package nic

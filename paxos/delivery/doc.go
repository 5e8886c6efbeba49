// Package delivery publishes the log of a learner to other processes of its host, in any language.
// They read it from shared memory, and submit values through it.
//
// The life of a log:
//
//  1. Publish makes a file below /dev/shm and has the learner deliver into it (writer.go). The loop
//     copies each value once and waits for nobody. Only if a reader sleeps does it make a system
//     call, to wake it.
//  2. Readers Open the file. Each has a position of its own and reads at any pace (log.go). Old
//     values are overwritten. A reader that was overrun learns where it can resume.
//  3. A submitter locks a tray, its own array of submission slots (cells), and puts values there.
//     The loop submits them to the cluster and writes the answer into the cell: the position, or
//     that it is not known (submissions.go, submit.go).
//  4. In memory, Close tells all others that the log has ended, and removes the file. A learner on
//     disk leaves it, and aligns it with the state of its next start (align.go). It also keeps the
//     values in its state directory, for a start after a reboot (archive.go).
//
// A position proves its past by its history (history.go, proof.go). The events of a service are
// published in a log of the same kind (events.go).
//
// LAYOUT.md describes the file byte by byte. Programs in C and C++ include wirepaxos.h.
package delivery

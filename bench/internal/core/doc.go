// Package core measures what one dedicated core carries: `wirepaxos bench core`. It is a model, and
// no NIC takes part.
//
//  1. A testbed has three replicas and a client. They are real nodes, each on an ideal zero-copy
//     port that makes no system call. Their log, if they have one, is on a disk that takes no time.
//  2. The nodes take turns on one thread, in virtual time. Only their own cycles are timed. Between
//     two turns the testbed copies the packets to their receivers, as a NIC's DMA would.
//  3. A round submits a fixed number of values and ends with the last reply. The floor runs after
//     each round, so that both see the same machine.
//  4. A figure is the lower quartile of the rounds, because other processes only add time. For the
//     path of a lone value, each round gives the median of its values.
//  5. At the end every replica must have delivered every value, once and in order.
package core

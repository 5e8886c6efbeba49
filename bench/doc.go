// Package bench serves only the programs' benchmarks: it loads a cluster, measures it, and checks
// that no value was lost, duplicated or reordered.
//
// The life of a measurement:
//
//  1. A Load submits values through a client: as soon as earlier ones are answered (closed loop),
//     or at given times (open loop). It runs on the client's loop and records the latencies there,
//     without allocating.
//  2. A Progress reads the Load's figures at intervals, for the lines that people watch. The
//     Load keeps a Timeline: a histogram for each interval, the pauses and the changes of leader.
//  3. A Tally at each learner records which values are delivered, and in which order. It shares no
//     code with the learner.
//  4. At the end each client process returns a ClientResult, each learner a TallyReport and a
//     LearnerEnd. Merge joins the clients' results, Check compares the acknowledgements with the
//     tallies, and a Report has all of it, for people and as JSON.
//
// A Suite has the runs of many configurations. docs/bench-reference.md explains the figures.
//
// # What a latency is
//
// The time from a value's submission to its answer. A client reads the clock once in each of its
// steps, after the answers have arrived and before it submits values. Histograms keep three
// significant digits.
//
// In an open loop the latency begins when the value was due. The first cycle from then on submits
// it, or a later one if every session is full. How late that was is part of the latency; the report
// has a histogram of it ("late submit").
//
// # What values cost
//
// Costs are the difference between two readings of all processes, one shortly before the
// measurement and one at its end, over the values delivered in between. The readings themselves
// wake threads and allocate some hundred objects; the loops' own context switches are therefore
// counted apart.
//
// # Where the time goes
//
// StageNotes sample one value in N: each loop notes the time at which the value passed the client,
// the proposer, an acceptor, the learner, and the client again. JoinStages joins the notes of all
// loops of a host. Across machines, BreakDown uses only the times for which each role held a value.
//
// # Nodes and sweeps
//
// The client of a running cluster holds its Load in the warm-up until it has surveyed all nodes,
// and surveys them again after the last answer. A Node is the difference, from which the warnings
// follow. A sweep is a Scenario with a Point for each such run.
//
// # The floor
//
// An Echo sends frames the size of a one-value Accept to a Reflector, over the same kind of ports,
// cores and network, without the protocol. Half a round trip is a hop. The floor, or baseline
// latency, is the time of all hops that a value crosses. The echo runs before the cluster, since
// both need the same cores.
//
// # Coordinated omission
//
// A closed loop submits nothing while it waits for an answer, so its histogram misses the values
// that would have waited during a stall. The report has two histograms:
//
//   - measured: the values that were submitted.
//   - corrected: for each value that took v, also values of v-i, v-2i, ... down to i, as in
//     HdrHistogram's copyCorrectedForCoordinatedOmission. The expected interval i is
//     duration × clients × outstanding / values.
//
// The corrected one estimates what an open loop of the same mean rate would have measured; a real
// one would also have queued more work behind the stall.
//
// An open loop omits nothing. It counts the values that were due and never submitted ("behind"):
// latencies are then a lower bound.
package bench

// Package sim runs whole clusters in virtual time under faults, and checks what they promise. It
// serves only this project's tests and `wirepaxos sim`.
//
// It runs the production code: paxos/node on dataplane.Loop, with all roles and clients. Only the
// machines are simulated: the network (package simwire), clocks that are set wrong and drift,
// disks that lose what was not synced, and the time that a turn of a loop takes.
//
// The life of a run:
//
//  1. The seed determines a plan: the roles, who shares a machine, sizes, timers and load (plan.go,
//     layout.go).
//  2. The world moves time to the next event or arrival and gives the machines concerned a turn of
//     their loop (world.go, machine.go). Clients work on registers through the log (app_load.go,
//     app_registers.go), and learners read them (app_reads.go). In some runs clients and learners
//     that share a machine do so by a replica (machine_replica.go, app_machine.go). Meanwhile the
//     profile's faults happen (profile.go, faults.go).
//  3. The faults end. Within a bound every client must be served again, and all learners must
//     deliver the same (check_liveness.go, check_bounds.go). Some runs then crash one process, or a
//     quorum.
//  4. Package check sees every step, delivery and answer. The first violated invariant ends the
//     run.
//
// The profile "history" has a run of its own: servers found a cluster from their command lines, and
// live through changes of the members and what follows them (history.go). Throughout, a majority
// must serve, and every member's status must be true (history_service.go). The profile "callers"
// adds remote clients to it (profile_callers.go), and "overload" more commands than the state
// machines can apply (profile_overload.go). In "streams" the remote clients keep order
// (profile_streams.go), in "gateways" they also have names and restart (profile_gateways.go),
// and in "followers" they follow events (profile_followers.go).
//
// The profile "ordinary" draws a history from small steps that overlap, judges it by a model of the
// documented guarantees, and shrinks it if it fails (ordinary.go).
//
// In the profile "disks", disks fail and fill (profile_disks.go), and only a supervisor helps
// (machine_supervisor.go). The error sweep checks the same promise systematically: it fails each
// file operation of one scripted life in turn (sweep_test.go).
//
// In the profiles "spin" and "leases" the replicas end leases at their deadlines
// (profile_leases.go), also after a link was cut for long while clocks drifted
// (fault_long_partition.go). The first of them sends as loops that spin do (profile_spin.go).
//
// The profiles "choked" and "jitter" check rates: that a leader behind a narrow link gives way
// (profile_choked.go), and that a delay without a queue does not slow a new load down
// (profile_jitter.go).
//
// The profile "failover" bounds the ballots of an election on slow disks (profile_failover.go).
//
// A seed always gives the same run, to the byte: a run reads no clock and no random source, does
// not depend on the order of a map, and has one goroutine. Result.Trace, a hash of everything that
// happened, shows it. Seeds runs many seeds at once (seeds.go).
package sim

// Package replica runs a state machine on every replica of a cluster.
//
// A program implements Machine and opens a Replica. Any replica accepts commands. All state
// machines apply the same commands in the same order, and Submit returns the local result. The
// cluster is a file (cluster.Load), or just the replicas' addresses (cluster.FromPeers). Package
// replicatest finds the usual mistakes in a Machine, and Local runs a cluster inside a test.
//
// The life of a command:
//
//  1. Submit puts it into a queue, and the loop gives it to the client of this node.
//  2. The cluster chooses its position in the log, and each learner delivers it.
//  3. The loop copies it into a ring, from which the applier, another goroutine, applies it.
//     So Apply may allocate, lock, and take its time. A full ring applies backpressure: the
//     learner delivers nothing, and to the cluster it is a slow learner.
//  4. Submit returns the result on the replica that it was called on. The others drop theirs.
//
// Read does not go through the log. The learner gets a read index from a quorum of acceptors, and
// the applier runs the read once it has applied everything below that. So reads are linearizable.
// (paxos/PROTOCOL.md, "Reads")
//
// A quorum may be out of reach, and an accepted value may never be chosen. So a read that waits for
// longer than client_retry and Replica.PathTimeout goes through the log after all, as a no-op, and
// runs when the replica applies it. It does not while it only waits for disks, unless they hang.
//
// With Config.Control a replica answers "wirepaxos status", "top", "metrics" and "admin" as every
// process of a cluster does, with the application's metrics added to its own.
//
// With storage "wal" a restarted replica recovers from its state directory. One that is new or far
// behind catches up by snapshot transfer, while the cluster keeps serving.
//
// A replica whose state machine is two seconds behind its log reports that it is not ready.
//
// Leading is for work that only one replica should do.
//
// # Goroutines and panics
//
// A replica has two goroutines that run the application's code. The loop speaks the protocol, and
// must never wait. The applier owns the state machine.
//
//	function                            runs on                      its panic
//	Apply, Deadline, Err, IsShort       the applier, or the loop (1) ends the process
//	Expire, Checkpoint, Digest, Restore the applier                  ends the process
//	Sync                                the applier                  ends the process
//	the first Sync and Deadline         the caller of Open           is that caller's
//	write of Checkpoint and Digest      a background goroutine       ends the process
//	Query                               the applier, or the loop (1) fails the query, and is logged
//	fn of Read                          the applier                  is raised again by Read
//	fn of Peek                          the caller of Peek           is that caller's
//	fn of StartRead                     the applier, or the loop     ends the process
//	Config.Guest, Job.Done              the loop                     ends the process
//	Config.Log, Warn, Info, Stalled     a background goroutine       ends the process
//	Config.Status, for Replica.Status   the caller of Status         is that caller's
//	Config.Status, for Config.Control   a background goroutine       ends the process
//	done of Client.Start                any goroutine in the Client  ends the process (2)
//	arguments of Local and its variants their caller                 is that caller's
//
// (1) Only a ShortMachine runs on the loop. (2) After Client.Close, it is that of Start's caller.
//
// A panic in Apply may leave half a change, so the replica cannot go on. No function may end a
// goroutine of the library by runtime.Goexit, as testing.T.Fatal does.
//
// Go's scheduler has no priorities. While more goroutines compute than GOMAXPROCS allows to run,
// the loop and the applier wait their turn, for 10 ms or more at each step. Commands are then slow,
// and the leader may change. The replica warns of that. Limit such work, raise GOMAXPROCS above the
// number of busy goroutines, or run the replicas in processes of their own and use Dial.
//
// # Large commands
//
// A command that exceeds a value of the cluster, or a frame of a Client, goes in parts. Small
// commands pass it. Replicas keep up to 256 MiB of unfinished commands. From library level 8 on,
// they drop one that has had no new part for 30 seconds. If it was only interrupted, Submit sends
// it again. (paxos/PROTOCOL.md, "Large commands")
//
// # Overload
//
// A command in the log must be applied, even if its caller has given up. So a replica measures how
// long Apply takes, and admits about 100 ms of work from its own callers, and as much from remote
// clients. Further commands wait where their context can still cancel them, with ErrNotApplied.
// Those with enough time left for an answer go first. So a service keeps answering in an overload,
// and is back to normal a moment after it. (paxos/PROTOCOL.md, "Overload")
//
// Remote clients that wait take turns, however many callers each has, and those whose turn is near
// raise the backlog by about 80 ms, if their deadlines allow. So a Client with many callers waits
// longer than one with few.
//
// The limit follows the mean of the latest commands. A sudden burst of far slower ones is admitted
// once. The commit after a batch (Command.More) does not count.
//
// # Deadlines
//
// A state machine's only clock is the replicated one, Command.Time, which moves with the entries of
// the log. A DeadlineMachine names its next deadline. When that has passed, the leader submits a
// tick, an entry without a command, and every replica calls Expire. If a command comes first,
// Expire is called before it. So a lease ends about one round of consensus after its time, and
// never early. Until then a read still shows it. A read that must not can ask Replica.ClockBound,
// and needs a command only if the deadline is not above that bound. (paxos/PROTOCOL.md,
// "Deadlines")
//
// If many deadlines pass at once, Expire may handle a portion of any size. It is called again at
// once, and commands get their turn about every 5 ms. If it leaves one deadline for 2,048 ticks or
// four million calls, it counts as stuck: ticks then slow down to one in three seconds. Below
// library level 7, each call of Expire needs an entry of the log.
//
// While a deadline is pending, the log gets an entry every three seconds. So a crash of all
// replicas delays a deadline by about that much at most, plus the time for which they were down.
// Without a deadline or an unfinished large command there are no ticks.
//
// Giving deadlines to the state machine of a running cluster needs a feature level: Expire must do
// nothing while Tick.Level is below it. See "Upgrades".
//
// # Remote clients
//
// Dial returns a Client, which submits commands from any host and gets their results. It needs the
// name or address of one replica and a key, and learns the other members by itself. Every replica
// with a KeyFile serves clients on its own port, over UDP or AF_XDP, from library level 4 on. Calls
// are authenticated and encrypted. Give clients the key of "wirepaxos key caller": it can only call
// and query. It does not protect clients from each other: see SECURITY.md. The folder
// paxos/replica/examples/sequencer has a service with its client.
//
// A command is applied once, and a retry gets the same result, also from another replica. For that
// the replicas keep each result until its client has acknowledged it, 64 MiB in all. A client that
// gets long results has fewer calls in flight, so that it needs about 8 MiB of that. The limit is
// still reached if many such clients call at once, or if many calls in flight suddenly have long
// results. Then a retry, or a result of more than 60 KiB, may end with ErrResultLost.
//
// Share one Client among a program's goroutines: their calls then share packets and values of the
// log. A Client without a call holds no thread, but probes every replica once a second. Over UDP it
// takes two file descriptors, and all Clients of a program share one more.
//
// Clients need no ids. The cluster remembers the 16,384 that called last: a command that waits
// while so many other clients call ends with ErrUnknown.
//
// Client.Query reads a QueryMachine on one replica, as Read does, and writes nothing to the log.
// Client.QueryStale leaves out the read index. A query has at most MaxQuery bytes. It waits while
// its replica holds 64 MiB of results that are being fetched. (paxos/PROTOCOL.md, "Calls")
//
// Commands that a Client has in flight together have no order. DialStream returns a Stream, whose
// commands are applied in the order of its offers. One thread polls it, and may be pinned.
// With a ClientConfig.StreamName its successor goes on exactly where it has stopped.
//
// # Events
//
// A result reaches only its submitter. Apply and Expire can also publish events, by Command.Emit
// and Tick.Emit. Each has an EventPosition, which is the same on every replica. Adding events to a
// running service needs a feature level: see "Upgrades".
//
// A replica with Config.Events keeps its latest events in a ring in shared memory, and with storage
// "wal" on disk too. Processes of its machine read the ring with package delivery. Client.Follow
// and Stream.Follow get the events on any host, once and in order, from any replica that has them.
//
// No replica waits for a follower. One that is too late gets ErrGap, and starts again from the
// state and the position that Client.QueryPosition returns. (docs/events.md)
//
// # On disk
//
// A DiskMachine keeps its state in a database, and needs storage "wal". The replica never copies
// that state, except as a snapshot for a replica that is new or far behind. In place of a
// checkpoint it calls Sync, and only then frees its log. So the database need not sync in Apply, as
// long as a crash leaves it whole at some position since the last Sync. A restart applies the
// commands from that position on. Command.More lets one transaction take a whole batch. The folder
// paxos/replica/examples/boltstore has a store on bbolt.
//
// The log reaches back about 50 MB, whatever the size of the database. A replica that has missed
// more gets a snapshot.
//
// Keep the database in the state directory: the two belong together. A replica whose database is
// missing or old fetches the state again. Open refuses a database with commands that the directory
// cannot account for, since they may be another cluster's. Disaster recovery does not read or
// change a database. It says which ones the new cluster needs, and which to empty.
//
// # A command that never ends
//
// A command whose Apply loops or panics stops every replica, and again after each restart. The log
// and "wirepaxos status" name its instance after a second. "wirepaxos cluster recover --before"
// recovers the cluster up to the instance before.
//
// # Ending
//
// Close, and an OpenContext whose context ends, do not wait for long work. The applier gets no
// further commands, the writer of a checkpoint fails, and so does the reader of Restore. Nothing is
// lost: the previous checkpoint and the log stay, and the next start goes on from them as after a
// crash. But a Restore that was cut leaves a part of a state, which the program must not serve or
// save. A DiskMachine must then keep its old state, or none.
//
// If Close returns nil, nothing runs in the state machine any more. The same holds if OpenContext
// returns just the error of its context. Two errors say that something is left running:
//
//   - A command "has been applying" for over a second: Apply or Expire runs. If it had
//     Command.More, one more Apply follows.
//   - The state machine "has not returned" after five seconds: Checkpoint, Digest, one of their
//     write functions, Restore or Sync runs. Its stream fails from then on.
//
// A write function that was due still runs once, with a writer that fails. The program may exit at
// once. It must not close or reuse the state machine before that work has returned. After Close the
// state directory also stays locked until then.
//
// # Verification
//
// Replicas compare the hashes of their logs all the time, and stop if the logs have forked. Those
// of a VerifiedMachine compare its state too: each Config.VerifyEvery, soon after a start or a
// snapshot, and on "wirepaxos admin verify". A check request goes through the log, and each replica
// digests its frozen state on another goroutine. One that differs from a majority refuses its
// clients, keeps its files, and installs a snapshot. Without a majority all of them refuse until an
// operator has chosen. (paxos/PROTOCOL.md, "Verification")
//
// # Upgrades
//
// Replicas are upgraded one after the other. Meanwhile old and new programs apply the same
// commands, and must agree on each. So every change in the behaviour of Apply is gated by a feature
// level:
//
//	if c.Level >= 1 {
//		…
//	}
//
// Config.Level says which level a program can apply: 0 at first, and one more with each such
// change. The cluster raises Command.Level once all replicas can apply a higher one. A replica that
// has been missing for ten minutes does not count. If it comes back with the old program, it stops
// applying the log, and logs a warning. `wirepaxos status` shows the level, and who holds it back:
// see Config.Control. Config.HoldLevel keeps it from rising, so that an upgrade can be undone.
//
// Two more things must wait until Apply has seen a command of the new feature level: submitting
// commands that old programs do not know, and writing a Checkpoint that they cannot read. A state
// machine whose reads depend on the feature level must store it in its Checkpoint.
//
// # On the loop
//
// Waking the goroutine takes longer than most commands do. So a ShortMachine says which commands
// the loop may apply itself. The state machine has one owner at a time. A long command goes to the
// goroutine: the loop goes on voting, and what is delivered meanwhile waits in the ring. IsShort
// may get a command of any length.
//
// Submit still wakes two threads. An event-loop hook, Config.Guest, serves clients on the loop, and
// submits and reads through Jobs. Then a command runs to completion on one thread. The jobs of a
// cycle share their frames and their write to the log.
//
// # Values of other clients
//
// Submit commands only through a Replica or a Client. A value of package client or of "wirepaxos
// client" is reported to its sender as delivered, but every replica drops it, and counts it as
// ignored_values in "wirepaxos status". Replicas know their own values by the client session. Below
// library level 3, as with Config.HoldLevel, they know them by the first byte alone: another
// client's value that begins with 1 to 4 may then reach Apply.
package replica

// The files, by subject:
//
//	a command       queue.go, feed.go, ring.go, apply.go
//	large commands  large.go, abandoned.go
//	reads           reads.go, panic.go
//	overload        backlog.go, pace.go
//	deadlines       deadline.go, clock.go
//	remote clients  dial.go, client.go, pending.go; on the replica calls.go, apply_calls.go,
//	                queries.go
//	streams         stream*.go
//	events          events*.go; followers in events_client.go, events_stream.go
//	on disk         database.go, stuck.go
//	on the loop     share.go, guest.go
//	stalls          stall.go, diagnose.go
//	ending          halt.go
//	verification    digest.go

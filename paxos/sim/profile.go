package sim

import (
	"fmt"

	"wirepaxos/paxos/stranger"
)

// Profile says which faults a run has and how often. The seed draws the faults themselves.
//
// Faults stay within what the protocol promises to survive:
//
//   - Network, clocks, speed: anything may happen to any machine at any time.
//   - Lines (a machine's uplink and downlink): some profiles limit delay, rate, queue and MTU.
//   - Acceptors with storage "memory": one that restarts has lost its vote, unless it had never
//     promised, until the leader has readmitted it. This happens to a minority at a time.
//   - Acceptors with a log: their machines lose power any number of times, also all at once, and
//     what is being written is then old, new or torn. A minority at a time loses its disk, or a
//     part of its log, and so its vote.
//   - Replicas with one log: any number of disks is damaged, while each value keeps a good copy.
//     Any number of disks fills up or returns errors for a while. After a crash of all, the last
//     write of one disk is damaged.
//   - Proposers: their machines crash any number of times, also in the middle of a start, and their
//     disks may be slow, full, gone, or replaced by an empty one. In some runs some never come
//     back; one is always left.
//   - Learners: with storage "memory" one crashes only while another has delivered as much, since
//     only learners hold trimmed values. If they log to disk, this limit applies only to disk loss.
//     Some are cut off until they need a snapshot.
//   - Clients: their machines crash any number of times. They resume their sessions from a file,
//     open new ones, or take over those of another client that still runs.
//   - Operators ask for handovers and for membership changes, also impossible ones, and start a
//     machine with a cluster file that the others do not have. They switch an acceptor's machine
//     off for good as soon as they are told that it may go.
//   - Programs: in some runs some machines begin with an older one (fault_upgrade.go).
//   - Attackers: one sees every frame, and forges, alters and replays frames. In some runs it has
//     the key of a client. Frames are authenticated then, and operators rotate the keys.
type Profile struct {
	Name string
	Help string

	// The maximum share of frames affected on a link, in millionths; each run draws its own share.
	lossPPM, duplicatePPM, corruptPPM, tailPPM int64

	// The mean time between two faults of a kind; 0: none.
	badLinkNs    int64
	partitionNs  int64
	pauseNs      int64
	slowNs       int64
	crashNs      int64
	clientNs     int64 // a client restarts or hangs
	handoverNs   int64 // an operator asks for a handover
	membersNs    int64 // an operator changes the acceptors
	absenceNs    int64 // an acceptor is isolated for long, just before an election
	leaderHangNs int64 // the leader hangs for longer than a lease
	learnersNs   int64 // all learners but one crash
	diskNs       int64 // a disk is slow, full or gone
	powerNs      int64 // all machines lose power
	rotNs        int64 // a bit of an acceptor's log flips
	disasterNs   int64 // a disaster recovery from copies of the disks (fault_disaster.go)
	rollbackNs   int64 // a machine's disk is rolled back
	gapNs        int64 // a learner gets no votes
	behindNs     int64 // a learner is cut off until it needs a snapshot
	flawNs       int64 // the state of a replica is corrupted, once in a run
	attackNs     int64 // an attacker sends a few hostile frames
	keysNs       int64 // an operator rotates a machine's keys; 0: there are no keys
	linesNs      int64 // a machine's lines change (fault_link_limits.go); 0: they have no limits

	rttNs int64 // the longest round trip that lines add; each run draws its own share
	rates bool  // lines have rates and queues
	mtus  bool  // lines have MTUs

	largePercent int64    // of the runs have values in fragments
	runNs        [2]int64 // how long the faults last: at least, at most
	skewed       bool     // clocks differ
	small        bool     // queues, windows and rings may be very small
	durable      bool     // acceptors have a log
	replicas     bool     // all learners run replicas: see host
	timed        bool     // their commands take leases: see profile_leases.go and profile_spin.go
	plain        bool     // one learner runs no replica: see profile_plain.go
	deployed     bool     // every node has all roles: see profile_deployed.go
	roster       bool     // deployed, with the members in the log: see profile_roster.go
	history      bool     // servers found the cluster themselves: see history.go
	callers      bool     // a history with remote clients: see profile_callers.go
	overload     bool     // such a history whose commands take time: see profile_overload.go
	streams      bool     // such a history whose callers keep order: see profile_streams.go
	gateways     bool     // those callers have names, and restart: see profile_gateways.go
	followers    bool     // the callers only follow events
	ordinary     bool     // a history of small steps that overlap: see ordinary.go
	resumes      bool     // a history of snapshots of memory: see profile_resumed.go
	duplicates   bool     // such a history that always has second processes of its members
	rots         bool     // deployed, with damaged disks in place of its faults: see profile_rot.go
	disks        bool     // deployed, but its disks fail and fill instead: see profile_disks.go
	tears        bool     // leaders change in the middle of values in fragments
	narrow       bool     // frames exceed every path's MTU from the start
	half         bool     // one machine of a healthy cluster partly fails: see halfAlive
	chokes       bool     // links of a healthy cluster become narrow: see profile_choked.go
	jitters      bool     // a load starts on links whose delay has changed: see profile_jitter.go
	failsOver    bool     // leaders change on slow disks: see profile_failover.go
	fixed        func(p *plan)
	tricks       []stranger.Trick // the attacks; nil: all
}

const (
	us = int64(1e3)
	ms = int64(1e6)
	s  = int64(1e9)
)

// Profiles lists all profiles.
var Profiles = []*Profile{
	{Name: "calm", Help: "no faults, only short delays",
		runNs: [2]int64{500 * ms, 1500 * ms}, largePercent: 20},
	{Name: "lossy", Help: "frames lost, duplicated, reordered, delayed and corrupted",
		runNs: [2]int64{500 * ms, 1500 * ms}, largePercent: 20, skewed: true,
		lossPPM: 250_000, duplicatePPM: 200_000, corruptPPM: 100_000, tailPPM: 50_000,
		badLinkNs: 300 * ms, gapNs: 300 * ms},
	{Name: "partition", Help: "links cut in one or both directions, and healed",
		runNs: [2]int64{800 * ms, 2000 * ms}, largePercent: 20, skewed: true,
		lossPPM: 10_000, partitionNs: 150 * ms},
	{Name: "crash", Help: "machines pause, crash, and restart with what their disks had synced",
		runNs: [2]int64{800 * ms, 2000 * ms}, largePercent: 20, skewed: true,
		lossPPM: 10_000, crashNs: 150 * ms, pauseNs: 400 * ms, clientNs: 200 * ms,
		handoverNs: 200 * ms, membersNs: 100 * ms, learnersNs: 500 * ms, diskNs: 200 * ms},
	{Name: "chaos", Help: "all faults at once, on clusters with small queues and windows",
		runNs: [2]int64{500 * ms, 1500 * ms}, largePercent: 20, skewed: true, small: true,
		lossPPM: 150_000, duplicatePPM: 100_000, corruptPPM: 50_000, tailPPM: 30_000,
		badLinkNs: 500 * ms, partitionNs: 300 * ms, pauseNs: 500 * ms, slowNs: 700 * ms,
		crashNs: 300 * ms, clientNs: 200 * ms, handoverNs: 300 * ms, membersNs: 200 * ms,
		leaderHangNs: 1000 * ms,
		learnersNs:   800 * ms, diskNs: 400 * ms},
	{Name: "duel", Help: "pauses, cut links and late frames that make leaders change all the time",
		runNs: [2]int64{500 * ms, 1500 * ms}, largePercent: 50, skewed: true,
		lossPPM: 100_000, duplicatePPM: 50_000, tailPPM: 100_000, partitionNs: 80 * ms,
		pauseNs: 25 * ms, handoverNs: 100 * ms, membersNs: 50 * ms, leaderHangNs: 500 * ms,
		absenceNs: 600 * ms, diskNs: 100 * ms, gapNs: 200 * ms, tears: true},
	{Name: "disk", Help: "acceptors with a log on disks that lose power, hang, fail and fill up",
		runNs: [2]int64{800 * ms, 2000 * ms}, largePercent: 20, skewed: true, small: true,
		lossPPM: 20_000, tailPPM: 10_000, partitionNs: 800 * ms, pauseNs: 500 * ms,
		crashNs: 100 * ms, powerNs: 300 * ms, clientNs: 400 * ms, diskNs: 150 * ms, rotNs: 400 * ms,
		membersNs: 150 * ms, absenceNs: 600 * ms, disasterNs: 600 * ms,
		durable: true},
	{Name: "half", Help: "one machine whose disk is full, hangs or fails, or that only hears or speaks",
		runNs: [2]int64{200 * ms, 400 * ms}, durable: true, half: true, fixed: (*plan).steadyLoad},
	{Name: "restored", Help: "disks of acceptors that go back to a snapshot",
		runNs: [2]int64{500 * ms, 1500 * ms}, largePercent: 20, skewed: true,
		lossPPM: 10_000, handoverNs: 100 * ms, membersNs: 150 * ms, rollbackNs: 60 * ms,
		durable: true},
	{Name: "behind", Help: "replicas that were cut off catch up by snapshot under load",
		runNs: [2]int64{1000 * ms, 2500 * ms}, skewed: true, replicas: true,
		lossPPM: 10_000, tailPPM: 10_000, pauseNs: 400 * ms, clientNs: 300 * ms,
		handoverNs: 300 * ms, behindNs: 150 * ms},
	{Name: "spin",
		Help:  "3 replicas in memory flush early, delay votes and end leases while clocks drift",
		runNs: [2]int64{400 * ms, 800 * ms}, largePercent: 10, skewed: true, replicas: true,
		lossPPM: 20_000, duplicatePPM: 10_000, tailPPM: 10_000, partitionNs: 400 * ms,
		pauseNs: 300 * ms, crashNs: 300 * ms, handoverNs: 200 * ms, timed: true},
	{Name: "leases",
		Help:  "3 or 5 replicas with logs end leases through power cuts while clocks drift",
		runNs: [2]int64{400 * ms, 800 * ms}, skewed: true, replicas: true, durable: true,
		lossPPM: 20_000, tailPPM: 10_000, partitionNs: 400 * ms, pauseNs: 300 * ms,
		crashNs: 300 * ms, powerNs: 500 * ms, handoverNs: 200 * ms, timed: true},
	{Name: "narrow", Help: "messages in path-MTU fragments, from processes that restart often",
		runNs: [2]int64{400 * ms, 800 * ms}, largePercent: 100, skewed: true, narrow: true,
		lossPPM: 150_000, crashNs: 100 * ms, clientNs: 50 * ms},
	{Name: "plain", Help: "a learner without the application beside replicas that fail",
		runNs: [2]int64{500 * ms, 1500 * ms}, skewed: true, small: true, durable: true, plain: true,
		lossPPM: 10_000, crashNs: 100 * ms, pauseNs: 150 * ms, handoverNs: 200 * ms,
		diskNs: 200 * ms, behindNs: 300 * ms},
	{Name: "diverged", Help: "the state of a replica goes wrong while others restart and catch up",
		runNs: [2]int64{1000 * ms, 2000 * ms}, skewed: true, replicas: true, durable: true,
		lossPPM: 10_000, tailPPM: 10_000, duplicatePPM: 10_000, pauseNs: 400 * ms,
		clientNs: 300 * ms, behindNs: 300 * ms, flawNs: 100 * ms},
	{Name: "hostile", Help: "a host that forges, alters and replays frames, restarts, and new keys",
		runNs: [2]int64{500 * ms, 1500 * ms}, largePercent: 20, skewed: true,
		lossPPM: 10_000, duplicatePPM: 10_000, corruptPPM: 10_000, tailPPM: 10_000,
		crashNs: 150 * ms, pauseNs: 400 * ms, clientNs: 200 * ms, membersNs: 200 * ms,
		learnersNs: 500 * ms, attackNs: 500 * us, keysNs: 5 * ms},
	{Name: "far", Help: "round trips of up to 300 ms, unequal and changing, with loss and crashes",
		runNs: [2]int64{500 * ms, 1000 * ms}, largePercent: 20, skewed: true,
		linesNs: 200 * ms, rttNs: 300 * ms,
		lossPPM: 20_000, duplicatePPM: 10_000, partitionNs: 500 * ms, pauseNs: 500 * ms,
		crashNs: 300 * ms, clientNs: 400 * ms, handoverNs: 300 * ms, membersNs: 300 * ms},
	{Name: "slow", Help: "links from 20 Mbit/s up with shallow and deep queues, unequal and changing",
		runNs: [2]int64{800 * ms, 1500 * ms}, largePercent: 60, skewed: true,
		linesNs: 200 * ms, rttNs: 10 * ms, rates: true,
		lossPPM: 10_000, tailPPM: 10_000, partitionNs: 500 * ms, pauseNs: 500 * ms,
		crashNs: 300 * ms, clientNs: 400 * ms, handoverNs: 300 * ms, behindNs: 800 * ms},
	{Name: "mtu", Help: "path MTUs from 1,280 bytes up that shrink and grow without notice",
		runNs: [2]int64{800 * ms, 1500 * ms}, largePercent: 60, skewed: true,
		linesNs: 150 * ms, mtus: true,
		lossPPM: 20_000, duplicatePPM: 10_000, corruptPPM: 10_000, tailPPM: 10_000,
		partitionNs: 500 * ms, crashNs: 300 * ms, clientNs: 400 * ms, handoverNs: 300 * ms,
		membersNs: 300 * ms, behindNs: 800 * ms},
	{Name: "wan", Help: "far, slow and narrow links at once, between replicas with logs",
		runNs: [2]int64{500 * ms, 1000 * ms}, largePercent: 40, skewed: true, durable: true,
		linesNs: 200 * ms, rttNs: 120 * ms, rates: true, mtus: true, replicas: true,
		lossPPM: 20_000, partitionNs: 500 * ms, pauseNs: 500 * ms, crashNs: 300 * ms,
		powerNs: 1000 * ms, clientNs: 400 * ms, handoverNs: 300 * ms, behindNs: 800 * ms},
	{Name: "choked", Help: "the leader's link, or every link, lets heartbeats pass but few values",
		runNs: [2]int64{200 * ms, 400 * ms}, chokes: true, fixed: (*plan).choked},
	{Name: "jitter", Help: "a load starts on far links whose delay varies or has grown",
		jitters: true, fixed: (*plan).jittery},
	{Name: "failover", Help: "leaders crash, hand over and restart while writes take up to 0.8 s",
		runNs: [2]int64{200 * ms, 400 * ms}, skewed: true, durable: true, failsOver: true,
		fixed: (*plan).slowDisks},
	{Name: "deployed",
		Help:  "3, 5 or 7 replicas with logs, a key and slow snapshots lose a minority",
		runNs: [2]int64{1000 * ms, 2500 * ms}, skewed: true, durable: true, replicas: true,
		lossPPM: 10_000, partitionNs: 1500 * ms, pauseNs: 800 * ms, crashNs: 600 * ms,
		powerNs: 3000 * ms, handoverNs: 500 * ms, behindNs: 800 * ms, keysNs: 100 * ms,
		deployed: true},
	{Name: "roster", Help: "replicas are added, replaced and removed by address, under faults",
		runNs: [2]int64{1000 * ms, 2500 * ms}, skewed: true, durable: true, replicas: true,
		lossPPM: 10_000, partitionNs: 1500 * ms, pauseNs: 800 * ms, crashNs: 600 * ms,
		powerNs: 3000 * ms, handoverNs: 500 * ms, behindNs: 800 * ms, keysNs: 300 * ms,
		deployed: true, roster: true},
	{Name: "history",
		Help:   "--peers clusters change members, and then restart, lose disks and are recovered",
		skewed: true, history: true, lossPPM: 10_000, duplicatePPM: 10_000},
	{Name: "callers",
		Help:   "remote clients call over bad links while members change, stall and are cut off",
		skewed: true, history: true, callers: true, lossPPM: 30_000, duplicatePPM: 10_000},
	{Name: "overload", Help: "clients with deadlines submit more than the state machines can apply",
		skewed: true, history: true, callers: true, overload: true,
		lossPPM: 10_000, duplicatePPM: 10_000},
	{Name: "streams",
		Help:   "remote clients keep their commands in order under faults and overload",
		skewed: true, history: true, callers: true, overload: true, streams: true,
		lossPPM: 30_000, duplicatePPM: 10_000},
	{Name: "gateways", Help: "streams with names are killed, and go on where they have stopped",
		skewed: true, history: true, callers: true, streams: true, gateways: true,
		lossPPM: 30_000, duplicatePPM: 10_000},
	{Name: "followers", Help: "followers of events meet reboots and restores of all, and snapshots",
		skewed: true, history: true, callers: true, followers: true,
		lossPPM: 30_000, duplicatePPM: 10_000},
	{Name: "ordinary",
		Help:   "restarts, backups, moves, bad disks and links, and changes of members overlap",
		skewed: true, history: true, ordinary: true, lossPPM: 10_000, duplicatePPM: 10_000},
	{Name: "copies", Help: "the same, always with backups and new machines beside their members",
		skewed: true, history: true, ordinary: true, duplicates: true,
		lossPPM: 10_000, duplicatePPM: 10_000},
	{Name: "resumed", Help: "virtual machines pause, and resume from snapshots of their memory",
		skewed: true, history: true, resumes: true, duplicatePPM: 10_000},
	{Name: "rot", Help: "3 or 5 replicas whose logs and checkpoints are damaged, several at once",
		runNs: [2]int64{500 * ms, 1000 * ms}, skewed: true, durable: true, replicas: true,
		lossPPM: 10_000, partitionNs: 2000 * ms, pauseNs: 1500 * ms, powerNs: 2000 * ms,
		handoverNs: 500 * ms, keysNs: 500 * ms, deployed: true, rots: true},
	{Name: "disks",
		Help:  "3 or 5 replicas whose disks fill up or fail for a while, also all at once",
		runNs: [2]int64{1000 * ms, 2500 * ms}, skewed: true, durable: true, replicas: true,
		lossPPM: 10_000, handoverNs: 1000 * ms, behindNs: 1500 * ms, keysNs: 500 * ms,
		deployed: true, disks: true},
	{Name: "idle", Help: "for speed: heartbeats every 100 ms and nothing else",
		runNs: [2]int64{2000 * s, 2000 * s}, fixed: (*plan).idle},
	{Name: "load", Help: "for speed: clients that submit as fast as they are answered",
		runNs: [2]int64{60 * ms, 60 * ms}, fixed: (*plan).load},
}

// FindProfile returns the profile with a name.
func FindProfile(name string) (*Profile, error) {
	known := ""
	for _, p := range Profiles {
		if p.Name == name {
			return p, nil
		}
		known += " " + p.Name
	}
	return nil, fmt.Errorf("unknown profile %q: choose one of%s", name, known)
}

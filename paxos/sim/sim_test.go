package sim

import (
	"bytes"
	"flag"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/tier"
)

// seedRounds scales the long tests: TestLongSeeds and TestLongLinks take time in proportion.
var seedRounds = flag.Uint64("rounds", 1, "how many rounds of seeds the long tests run")

// seedCounts sets how many seeds of each profile the tests run: five times as many in each round,
// of which isQuick chooses those for the default tests. `make sim` runs thousands.
var seedCounts = map[string]uint64{"calm": 8, "lossy": 10, "partition": 10, "crash": 15,
	"chaos": 20, "duel": 10, "disk": 15, "half": 4, "restored": 8, "behind": 8,
	"spin": 3, "leases": 2, "choked": 3, "jitter": 2, "failover": 3,
	"narrow": 2, "plain": 5, "diverged": 6, "hostile": 8, "far": 7, "slow": 7, "mtu": 7, "wan": 7,
	"deployed": 7, "roster": 5, "history": 6, "callers": 4, "rot": 7, "disks": 4,
	"overload": 4, "streams": 4, "gateways": 3, "followers": 7, "ordinary": 12, "copies": 3,
	"resumed": 10}

// isSlow reports whether a seed is left to the long tests. Seeds 4 and 8 generate clusters of ten
// machines and more, and take ten times as long as most. A few profiles run them all the same.
func isSlow(profile string, seed uint64) bool {
	return (seed == 4 || seed == 8) && !slices.Contains([]string{"chaos", "disk", "rot"}, profile)
}

func isQuick(profile string, seed uint64) bool {
	return seed <= max(2, seedCounts[profile]/5) && !isSlow(profile, seed)
}

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // each run allocates a whole cluster
	adviseHugePages()
	m.Run()
}

// adviseHugePages asks for huge pages for the next gigabyte of the heap, which Go reuses for all
// runs. In a virtual machine that saves page faults and misses of the TLB.
func adviseHugePages() {
	_ = unix.Madvise(make([]byte, 1<<30), unix.MADV_HUGEPAGE) // ordinary pages work too
	runtime.GC()
}

func TestSeeds(t *testing.T) {
	runSeeds(t, func(profile string, seed uint64) bool {
		if testing.Short() {
			return seed <= seedCounts[profile]/7
		}
		return isQuick(profile, seed)
	})
}

func TestLongSeeds(t *testing.T) {
	tier.Long(t)
	runSeeds(t, func(profile string, seed uint64) bool { return !isQuick(profile, seed) })
}

// runSeeds runs the chosen seeds of each profile.
func runSeeds(t *testing.T, chosen func(profile string, seed uint64) bool) {
	t.Helper()
	for _, p := range Profiles {
		if seedCounts[p.Name] == 0 {
			continue
		}
		t.Run(p.Name, func(t *testing.T) {
			t.Parallel()
			for seed := uint64(1); seed <= 5*seedCounts[p.Name]*(*seedRounds); seed++ {
				if !chosen(p.Name, seed) {
					continue
				}
				if r := outcome(p, seed); r.Violation != nil {
					t.Fatalf(
						"seed %d: %v\n%s\nreplay: wirepaxos sim --profile %s --seed %d --trace",
						seed, r.Violation, r.Cluster, p.Name, seed)
				}
			}
		})
	}
}

// outcomes are of seeds that several tests look at.
var outcomes sync.Map

// outcome returns what a seed gives. It is run once.
func outcome(p *Profile, seed uint64) Result {
	run, _ := outcomes.LoadOrStore(fmt.Sprint(p.Name, seed),
		sync.OnceValue(func() Result { return Run(Config{Seed: seed, Profile: p}) }))
	return run.(func() Result)()
}

// traced are the profiles whose traces the default tests write.
var traced = []string{"chaos", "disk", "hostile", "rot"}

func TestSameSeedSameTrace(t *testing.T) { sameSeedSameTrace(t, true) }
func TestLongSameSeedSameTrace(t *testing.T) {
	tier.Long(t)
	sameSeedSameTrace(t, false)
}

// A seed always gives the same run and hash, with or without a trace; another seed gives another.
func sameSeedSameTrace(t *testing.T, quick bool) {
	for _, p := range Profiles {
		if p.fixed != nil || slices.Contains(traced, p.Name) != quick {
			continue
		}
		t.Run(p.Name, func(t *testing.T) {
			t.Parallel()
			var trace bytes.Buffer
			a, b := outcome(p, 3), Run(Config{Seed: 3, Profile: p, Trace: &trace})
			if trace.Len() == 0 || fmt.Sprint(a) != fmt.Sprint(b) {
				t.Errorf("one seed, two runs: %+v and %+v", a, b)
			}
			if other := outcome(p, 2); other.Trace == a.Trace {
				t.Error("two seeds, one run")
			}
		})
	}
}

// wantedFaults has, by profile, the faults that some seed must have.
var wantedFaults = map[string][]string{
	"lossy": {"frames dropped", "frames duplicated", "frames corrupted", "bad links",
		"paths that shrank"},
	"partition": {"frames cut-off", "partitions", "one-way partitions"},
	"crash": {"crashes", "acceptors without a vote", "failed starts", "pauses",
		"frames no-port", "proposers gone for good",
		"learners that crashed at once", "slow disks", "acceptors gone for good"},
	"disk": {"full disks", "power cuts", "rotten ends of logs", "power cuts after a rewrite",
		"elections after a long absence",
		"journals that stalled during a checkpoint", "forks that were refused",
		"forks that were resolved", "clusters that began anew before an instance"},
	"narrow": {"paths that shrank", "crashes"},
	"hostile": {"frames forged", "hostile: votes", "hostile: alter", "hostile: repeat",
		"crashes", "lost disks", "steps of key changes"},
	"duel": {"frames dropped", "frames cut-off", "partitions", "pauses", "leaders that hung",
		"slow disks", "handovers in the middle of a value", "votes hidden from a learner",
		"elections after a long absence"},
	"behind":   {"learners left behind"},
	"restored": {"disks that went back", "late proofs of a rollback", cutsWithRollback},
	"plain":    {"power cuts after a transfer"},
	"diverged": {"states with a flaw"},
	"deployed": {"changes with too few copies"},
	"roster": {"replicas that joined by themselves", "spares that were removed",
		"starts with a clock ahead"},
	"history": {"clusters without a founder", "members that were away", "restarts of all",
		"restarts of one", "minorities that lost their disks", "disaster recoveries",
		"former members that came back", "second foundings", "backups that were tried out",
		"new clients", "clients that died",
		"swaps of addresses", "lost disks beside another cluster",
		cutsOfAll, cutsInMaintenance, cutsOfFollowers, tornWrites, documentedWaits,
		backupsEverywhere, oldMajorities, repeatedRecoveries, votelessMajorities, cutLinks},
	"resumed": {pausedMachines, resumedAlone, resumedReported, resumedTogether,
		noncesRepeated},
	"overload": {overloads, bursts, longCommands, slowReplicas, crowds},
	"streams": {streamOverloads, longCallPackets,
		"pauses of callers", "partitions", "reordering for callers",
		"restarts of one", "changes of members"},
	"gateways": {gatewayRestarts, repeatedOffers, killedDials, fencedGateways,
		"restarts of all"},
	"followers": {rebootsOfAll, restoresOfAll, refusedFollowers, newFollowers, checkedRings,
		statesTaken, "minorities that lost their disks"},
	"callers": {"frames dropped", "pauses", "pauses of callers", "partitions",
		"slow queries", "slow links of callers", "reordering for callers", "cut-off replicas",
		"restarts of one", "changes of members", "gaps of followers"},
	"rot": {flippedBit, unreadableBlock, lostWrite, misplacedWrite, lostWrite + inCheckpoints,
		unreadableBlock + inCheckpoints, holesEverywhere, loneCopies, rangesJoined,
		cutInRotation, cutInCheckpoint, cutInRemoval, allCheckpointsHit},
	"disks": {errorEpisodes, errorsAtStart, foreignFiles, lastVotes, processesEnded,
		"failed starts", "power cuts"},
	"failover": {slowCrashes, slowRestarts, slowHandovers},
	"slow":     {"frames over a line's queue", "lines that changed"},
	"mtu":      {"frames over a line's MTU"},
	"chaos": {"frames dropped", "frames duplicated", "frames corrupted", "frames cut-off",
		"frames queue-full", "bad links", "partitions",
		"one-way partitions", "pauses", "slow spells", "crashes", "acceptors without a vote",
		"failed starts", copiesHarmed, recordsLost},
}

// Every kind of fault of a profile happens in some seed.
func TestLongFaultsHappen(t *testing.T) {
	tier.Long(t)
	for name, want := range wantedFaults {
		faults := func(r *Result) []Count { return r.Faults }
		if lacks := lacking(t, want, faults, name); len(lacks) > 0 {
			t.Errorf("%s: no seed has %q", name, lacks)
		}
	}
	calm := outcome(Profiles[0], 1)
	for _, c := range calm.Faults {
		if c.Name == "frames dropped" || c.Name == "crashes" {
			t.Errorf("%s is not: %v", calm.Profile, calm.Faults)
		}
	}
}

// lacking returns which of some names no seed counts, of a few of each profile. It looks at no more
// seeds than it needs.
func lacking(t *testing.T, names []string, counts func(*Result) []Count,
	profiles ...string) []string {
	t.Helper()
	names = slices.Clone(names)
	for seed := uint64(1); seed <= 40 && len(names) > 0; seed++ {
		for _, name := range profiles {
			p, err := FindProfile(name)
			if err != nil {
				t.Fatal(err)
			}
			if isSlow(name, seed) {
				continue
			}
			r := outcome(p, seed)
			for _, c := range counts(&r) {
				names = slices.DeleteFunc(names, func(n string) bool { return n == c.Name })
			}
		}
	}
	return names
}

// Every part of the protocol is used in some seed, except what is too rare for so few.
func TestLongFeaturesHappen(t *testing.T) {
	tier.Long(t)
	features := func(r *Result) []Count { return r.Features }
	lacks := lacking(t, []string{
		fewSessions, sessionsResumed, sessionsCopied, sessionFenced, sessionTaken, sessionNoRoom,
		sessionRenewed, unknownFates, largeValues, longSessions, emptyValues, mayDropLearners,
		heldBack, handoversAsked, handoversRefused, handoversDone, multicastFrames, framesToHost,
		framesJoined,
		framesForwarded, singleCrash, quorumLost, readsRun, replicaCommands, replicaReads,
		replicaUnknown, statesTaken, learnersTaken, levelsRaised, learnersOutdated,
		framesGathered, blocksFreed,
	}, features, "crash", "chaos")
	lacks = append(lacks, lacking(t, []string{valuesTorn, valuesTornAlike, gapsInFlight}, features,
		"duel")...)
	lacks = append(lacks, lacking(t, []string{replicaCallers, replicaParts, replicaOnLoop},
		features, "behind")...)
	lacks = append(lacks, lacking(t, []string{statesRepaired, statesDisputed}, features,
		"diverged")...)
	lacks = append(lacks, lacking(t, []string{idleHeartbeats, idleInFaults, leadersWoken,
		idleCrash}, features, "partition", "crash")...)
	lacks = append(lacks, lacking(t, []string{caughtUp, caughtUpAlone, shortTails, shortAbsences,
		votesKept}, features, "rot")...)
	if len(lacks) > 0 {
		t.Errorf("no seed has %q", lacks)
	}
}

// Catching up from a log has not replaced all snapshots where replicas have logs.
func TestLongSnapshotsHappenWithLogs(t *testing.T) {
	tier.Long(t)
	features := func(r *Result) []Count { return r.Features }
	for _, name := range []string{"disk", "plain", "diverged", "wan", "deployed", "rot"} {
		if lacks := lacking(t, []string{statesTaken}, features, name); len(lacks) > 0 {
			t.Errorf("%s: no seed has %q", name, lacks)
		}
	}
}

// No eight bytes occur twice, in one value or in two, so that misplaced fragments are noticed.
func TestValuesHaveNoRepeats(t *testing.T) {
	var g registry
	seen := map[[8]byte]bool{}
	for op := range 200 {
		data := make([]byte, 1000)
		g.fill(op, data)
		for ; len(data) >= 8; data = data[8:] {
			if piece := [8]byte(data); seen[piece] {
				t.Fatalf("operation %d repeats eight bytes", op)
			}
			seen[[8]byte(data)] = true
		}
	}
}

func TestFindProfile(t *testing.T) {
	if _, err := FindProfile("storm"); err == nil || !strings.Contains(err.Error(), "chaos") {
		t.Errorf("unknown profile: %v, want an error that lists the profiles", err)
	}
}

// Without faults there is one leader, and the one that it hands over to at the end.
func TestCalmRun(t *testing.T) {
	p, _ := FindProfile("calm")
	r := Run(Config{Seed: 1, Profile: p})
	if r.Violation != nil || r.Values < 100 || r.Leaders != 2 {
		t.Errorf("%+v", r)
	}
}

func BenchmarkChaos(b *testing.B) {
	p, _ := FindProfile("chaos")
	for i := range b.N {
		Run(Config{Seed: uint64(i + 1), Profile: p})
	}
}

package sim

import (
	"fmt"
	"testing"
)

// Histories that test one rule each. The generator draws them too seldom.

// runHistory runs steps on the clusters of a few seeds, most of which have three members.
func runHistory(t *testing.T, steps []step) {
	t.Parallel()
	for seed := range uint64(3) {
		r := Run(Config{Seed: 1 + seed, Profile: ordinaryProfile(t), steps: &steps})
		if r.Violation != nil {
			t.Errorf("seed %d: %v", 1+seed, r.Violation)
		} else if !has(r.Features, insidePromise) {
			t.Errorf("seed %d was not judged: %v", 1+seed, r.Features)
		}
	}
}

// The highest ballot matters only if two acceptors report different values for an instance (L2).
// Here node 1 has voted alone for its own values, and the others have chosen different ones. Those
// two then restart or stay down, so nobody knows what is chosen.
// Whether the case arises depends on the moment of that, so the test tries several.
func TestLeaderChoosesBetweenTwoValues(t *testing.T) {
	for i, kill := range []step{{afterMs: 500}, {afterMs: 1000}, {afterMs: 1500}} {
		kill.verb, kill.at = killProcess, 1
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			runHistory(t, []step{
				{verb: handOver, member: 1},
				{afterMs: 1000, verb: isolate, at: 0},
				{verb: burstLoad, at: 0},
				{verb: burstLoad, at: 1},
				kill,
				{verb: killProcess, at: 2},
				{verb: repairLinks, at: 0},
				{verb: startProcess, at: 2},
				{verb: keepQuiet}})
		})
	}
}

// A machine was replaced while it was cut off, so it still takes itself for a voter. It yields only
// because its peers have stopped listening to it (B2).
func TestReplacedMachineHasNoListeners(t *testing.T) {
	runHistory(t, []step{
		{verb: handOver, member: 1},
		{afterMs: 1000, verb: isolate, at: 1},
		{verb: moveName, at: 5, member: 2},
		{verb: startEmpty, at: 5, member: 2},
		{afterMs: 5000, verb: repairLinks, at: 1},
		{afterMs: 8000, verb: killProcess, at: 5},
		{verb: keepQuiet}})
}

// Copies of nodes 1 and 2 work in a test network. They reach node 3 while node 1 is down, and again
// after they and node 3 have restarted (D1 to D4).
func TestCopiesOfAMajorityAreRefused(t *testing.T) {
	steps := []step{
		{afterMs: 3000, verb: closeFirewall},
		{verb: startBackup, at: firstTestHost, member: 1},
		{verb: startBackup, at: firstTestHost + 1, member: 2},
		{afterMs: 15000, verb: burstLoad, at: firstTestHost},
		{afterMs: 2000, verb: stopProcess, at: 0},
		{verb: openFirewall},
		{afterMs: 5000, verb: startProcess, at: 0},
		{verb: keepQuiet},
		{verb: killProcess, at: 0},
		{verb: killProcess, at: 1},
		{verb: killProcess, at: 2},
		{verb: killProcess, at: firstTestHost},
		{verb: killProcess, at: firstTestHost + 1},
		{verb: startProcess, at: 2},
		{verb: startProcess, at: firstTestHost},
		{verb: startProcess, at: firstTestHost + 1},
		{afterMs: 8000, verb: startProcess, at: 0},
		{verb: startProcess, at: 1},
		{verb: keepQuiet}}
	for _, seed := range []uint64{368, 820097} { // without a key, and with one
		r := Run(Config{Seed: seed, Profile: ordinaryProfile(t), steps: &steps})
		isUnaided := has(r.Features, insidePromise) && !has(r.Features, secondsStopped)
		if r.Violation != nil || !isUnaided {
			t.Errorf("seed %d: %v, with %v", seed, r.Violation, r.Features)
		}
	}
}

// Node 1 is down in the run of node 3 that the backup is from, and is its only witness. The backup
// rejoins all the same, since node 3 has named its earlier runs (D3).
func TestBackupOfAnUnheardRunRejoins(t *testing.T) {
	steps := []step{
		{verb: stopProcess, at: 0},
		{verb: stopProcess, at: 2},
		{verb: startProcess, at: 2},
		{verb: burstLoad, at: 1},
		{afterMs: 8000, verb: takeBackup, at: 2},
		{verb: stopProcess, at: 1},
		{verb: stopProcess, at: 2},
		{verb: startProcess, at: 0},
		{verb: startProcess, at: 2},
		{afterMs: 8000, verb: burstLoad, at: 0},
		{afterMs: 5000, verb: killProcess, at: 2},
		{verb: startProcess, at: 1},
		{afterMs: 3000, verb: startBackup, at: 2, member: 3},
		{afterMs: 8000, verb: keepQuiet}}
	r := Run(Config{Seed: 1, Profile: ordinaryProfile(t), steps: &steps, plainLedger: true})
	if r.Violation != nil || !has(r.Features, insidePromise) || !has(r.Features, admittedVoters) {
		t.Errorf("%v, with %v", r.Violation, r.Features)
	}
}

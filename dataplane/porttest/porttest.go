// Package porttest is the conformance suite for implementations of dataplane.Port. It serves only
// those who write a port.
//
// The test of a port gives Run a function that opens a linked pair. Each rule is a subtest with a
// pair of its own:
//
//	func TestConformance(t *testing.T) {
//		porttest.Run(t, func(t *testing.T) *porttest.Pair { ... })
//	}
//
// The suite checks counts and contents, never durations. Every wait has a deadline, so a port that
// loses frames fails instead of hanging. Rules that cannot apply to a link are skipped, with the
// reason.
//
// # Who owns what
//
//   - A received frame is the caller's from RxBurst until Free, in any order. It does not change,
//     also if it shares a buffer with frames that were freed.
//   - A frame from Alloc is the caller's until TxBurst takes it or Free gets it.
//   - The caller always owns the memory of scatter-gather tails. The port may read a tail from
//     Attach until it calls done: once for each Attach, whether the frame is sent, dropped or
//     freed.
//   - A frame that TxBurst does not take keeps its tail.
package porttest

import (
	"testing"

	"wirepaxos/dataplane"
)

// minCells is how many frames Alloc must hand out on an idle port, at least. That many frames of up
// to 256 bytes, sent in one burst to a peer that reads, must all arrive.
const minCells = 128

// Pair is two ports and the link between them. At the end of each subtest the suite closes A and B,
// before the cleanups that open registered.
type Pair struct {
	A, B dataplane.Port
	AtoB dataplane.Peer // B, as A names it
	BtoA dataplane.Peer // A, as B names it

	// Lossy says that the link may lose frames while the receiver does not read. On other links the
	// sender runs out of packet buffers instead.
	Lossy bool

	// Pad is the length to which the link may pad a shorter payload; 0 if it keeps all lengths.
	Pad int

	// Tails requires A to support scatter-gather (dataplane.Gatherer). The suite tests it whenever
	// A supports it.
	Tails bool

	// Slow says that the ports are on an emulated machine. The suite then waits longer for frames
	// and repeats its checks less often.
	Slow bool

	// Stranger sends payload to B from an unknown peer; nil if the link has no other addresses.
	Stranger func(payload []byte) error

	// Malformed sends B a packet that it must count in RxMalformed; nil if the link cannot carry
	// one.
	Malformed func() error

	// KillB makes B vanish as if its process had been killed. ReopenB opens it again under the same
	// address. Both are nil if B cannot vanish.
	KillB   func()
	ReopenB func() dataplane.Port
}

// Run checks every rule. open returns a new pair; if it cannot, it fails or skips the test.
func Run(t *testing.T, open func(t *testing.T) *Pair) {
	run(t, open, append(append([]check{}, linkChecks...), portChecks...))
	t.Run("close", func(t *testing.T) { checkClose(t, open) })
}

// RunLink checks only the rules that involve the link layer. It is for a second kind of link of a
// port that passes Run.
func RunLink(t *testing.T, open func(t *testing.T) *Pair) { run(t, open, linkChecks) }

// RunTails checks only the rules of dataplane.Gatherer, on one pair.
func RunTails(t *testing.T, open func(t *testing.T) *Pair) { checkTails(t, openSettled(t, open)) }

type check struct {
	name string
	run  func(t *testing.T, p *Pair)
}

var linkChecks = []check{
	{"shape", checkShape},
	{"bursts", checkBursts},
	{"lengths", checkLengths},
	{"long", checkLong},
	{"tails", checkTails},
	{"strangers", checkUnknownSenders},
	{"roaming", checkRoaming},
	{"malformed", checkMalformed},
	{"counters", checkCounters},
}

var portChecks = []check{
	{"hold", checkHold},
	{"hold-all", checkHoldAll},
	{"partial-free", checkPartialFree},
	{"keep-the-rest", checkKeepTheRest},
	{"full", checkFull},
	{"bad-frames", checkBadFrames},
	{"owner", checkOwner},
	{"cells", checkCells},
	{"vanish", checkVanish},
	{"arm", checkArm},
	{"arm-after-txburst", checkArmAfterTxBurst},
	{"sleepers", checkSleepers},
	{"allocations", checkAllocations},
	{"two-loops", checkTwoLoops},
}

func run(t *testing.T, open func(t *testing.T) *Pair, checks []check) {
	for _, c := range checks {
		t.Run(c.name, func(t *testing.T) { c.run(t, openSettled(t, open)) })
	}
}

// openSettled opens a pair that is closed at the end of the test, and waits until a frame has
// crossed it in both directions.
func openSettled(t *testing.T, open func(t *testing.T) *Pair) *Pair {
	t.Helper()
	p := open(t)
	t.Cleanup(func() {
		for _, port := range []dataplane.Port{p.A, p.B} {
			if err := port.Close(); err != nil {
				t.Errorf("Close: %v", err)
			}
		}
	})
	settle(t, p)
	return p
}

package porttest

import (
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"wirepaxos/dataplane"
)

// checkVanish: when a peer dies only frames are lost, and when it comes back both ends communicate
// again.
func checkVanish(t *testing.T, p *Pair) {
	if p.KillB == nil {
		t.Skip("the peer cannot vanish on this link")
	}
	seq := uint64(1)
	for range 3 {
		sendBurst(t, p.A, p.AtoB, seq, 32, short)
		p.KillB() // while frames are on their way
		for range 4 * minCells {
			trySend(p.A, p.AtoB, seq, short(seq))
			seq++
			expectWhole(t, p, p.A)
		}
		p.B = p.ReopenB()
		reaches := func(from, to dataplane.Port, peer dataplane.Peer) func() bool {
			return func() bool {
				trySend(from, peer, seq, short(seq))
				seq++
				idle(from)
				return expectWhole(t, p, to) > 0
			}
		}
		waitFor(t, "the reopened B to reach A", reaches(p.B, p.A, p.BtoA))
		waitFor(t, "A to reach the reopened B", reaches(p.A, p.B, p.AtoB))
		expectFlow(t, p)
	}
}

// expectWhole receives a burst, checks that no frame is torn, and returns how many there were.
func expectWhole(t *testing.T, p *Pair, port dataplane.Port) int {
	t.Helper()
	var frames [8]dataplane.Frame
	n := port.RxBurst(frames[:])
	for i := range frames[:n] {
		if _, err := unstamp(frames[i].Data, p.Pad); err != nil {
			t.Fatal(err)
		}
	}
	port.Free(frames[:n])
	port.Flush()
	return n
}

// checkClose: Close releases all descriptors and mappings, also with frames held and in flight. A
// second Close does nothing.
func checkClose(t *testing.T, open func(t *testing.T) *Pair) {
	round := func(t *testing.T) {
		p := openSettled(t, open)
		sendBurst(t, p.A, p.AtoB, 1, 16, short)
		collect(t, p.A, p.B, 8)
		allocAll(t, p.A)
		for _, port := range []dataplane.Port{p.A, p.B, p.A, p.B} {
			if err := port.Close(); err != nil {
				t.Fatalf("Close: %v", err)
			}
		}
	}
	t.Run("warm-up", round) // the runtime opens some descriptors only once
	fds, maps := descriptors(t), mappings(t)
	for range 4 {
		t.Run("again", round)
	}
	start := time.Now()
	for len(descriptors(t)) > len(fds) || len(mappings(t)) > len(maps) {
		if time.Since(start) > lossTimeout {
			t.Fatalf("left open: descriptors\n%s\nwere\n%s\nmappings\n%s\nwere\n%s",
				strings.Join(descriptors(t), "\n"),
				strings.Join(fds, "\n"), strings.Join(mappings(t), "\n"), strings.Join(maps, "\n"))
		}
		runtime.Gosched()
	}
}

// descriptors lists the open files of this process.
func descriptors(t *testing.T) []string {
	t.Helper()
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Skipf("needs /proc: %v", err)
	}
	var open []string
	for _, e := range entries {
		if target, err := os.Readlink("/proc/self/fd/" + e.Name()); err == nil {
			open = append(open, e.Name()+" "+target) // without ReadDir's own, which is closed
		}
	}
	return open
}

// mappings lists the memory of this process that is mapped from a file or socket.
func mappings(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		t.Skipf("needs /proc: %v", err)
	}
	var named []string
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) >= 6 && f[4] != "0" {
			named = append(named, strings.TrimSpace(line))
		}
	}
	return named
}

// checkUnknownSenders: their packets are dropped and counted, and frames of peers still arrive.
func checkUnknownSenders(t *testing.T, p *Pair) {
	if p.Stranger == nil {
		t.Skip("the link has no strangers")
	}
	expectDropped(t, p, "RxStrangers", func() error {
		payload := make([]byte, 64)
		stamp(payload, 1<<50)
		return p.Stranger(payload)
	}, func() uint64 { return p.B.Counters().RxStrangers })
	if p.B.Info().Stranger == "" {
		t.Error("Info does not name the unknown sender")
	}
}

// checkMalformed: malformed packets are dropped and counted, and others still arrive.
func checkMalformed(t *testing.T, p *Pair) {
	if p.Malformed == nil {
		t.Skip("the link carries nothing malformed")
	}
	expectDropped(t, p, "RxMalformed", p.Malformed,
		func() uint64 { return p.B.Counters().RxMalformed })
}

// expectDropped sends bad packets between good frames, more of them than there are packet buffers,
// and expects each to be counted.
func expectDropped(t *testing.T, p *Pair, counter string,
	send func() error, counted func() uint64) {
	t.Helper()
	rounds := len(freed(t, p.B)) + 100
	before, frames := counted(), p.B.Counters().RxFrames
	for i := range rounds {
		if err := send(); err != nil {
			t.Fatal(err)
		}
		sendBurst(t, p.A, p.AtoB, uint64(i+1), 1, short)
		receive(t, p, p.A, p.B, p.BtoA, uint64(i+1), 1)
	}
	p.drain(p.B, func(*dataplane.Frame) { t.Errorf("a bad packet was received") })
	if got := counted() - before; got != uint64(rounds) {
		t.Errorf("%s counted %d of %d", counter, got, rounds)
	}
	if got := p.B.Counters().RxFrames - frames; got != uint64(rounds) {
		t.Errorf("RxFrames counted %d of %d", got, rounds)
	}
	expectFlow(t, p)
}

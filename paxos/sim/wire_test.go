package sim

import (
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"testing"

	"wirepaxos/dataplane/simwire"
)

// docs/performance.md has the rates that fast links allow. They follow from the bytes that a
// value takes of the leader's uplink under full load. With -v the test prints the table's rows.
func TestLineRates(t *testing.T) {
	readme, err := os.ReadFile("../../docs/performance.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(readme), "## What a link allows")
	for _, size := range []int{64, 256, kib, 4 * kib, 64 * kib} {
		b := newTestbed(t, setup{rttNs: 20 * us, valueSize: size,
			line: simwire.Line{BitsPerSecond: 10_000 * mbit}})
		leader, _ := b.elect()
		if leader == nil {
			t.Fatal("no leader")
		}
		got := b.during(func() {
			b.app(leader).write(min(1024, mib/size), 0)
			b.pass(20 * ms)
			b.drain()
		})
		bytes := float64(got.upBytes[leader.index]) / float64(got.delivered[leader.index])
		row := fmt.Sprintf("| %d | %.0f |", size, bytes)
		for _, gbits := range []float64{10, 25, 100} {
			row += fmt.Sprintf(" %.3g |", gbits*1e9/8/bytes/1e6)
		}
		t.Log(row)
		_, rest, _ := strings.Cut(table, fmt.Sprintf("\n| %d | ", size))
		cell, _, _ := strings.Cut(rest, " ")
		written, _ := strconv.ParseFloat(cell, 64)
		if !(math.Abs(written/bytes-1) < 0.03) {
			t.Errorf("docs/performance.md has %q bytes a value; its row should be\n%s", cell, row)
		}
	}
}

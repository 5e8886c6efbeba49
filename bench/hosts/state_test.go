//go:build system || long

package hosts

import (
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"wirepaxos/internal/ethtool"
	"wirepaxos/internal/vethtest"
)

// What no undo log knows is found by the comparison, and the hosts are not called unchanged.
func TestLastingChangeIsReported(t *testing.T) {
	vethtest.New(t, 1)
	h := home(t.TempDir())
	if err := h.noteInterface(vethtest.A); err != nil {
		t.Fatal(err)
	}
	report := func() (differences []string, said string) {
		differences, err := h.compare()
		if err != nil {
			t.Fatal(err)
		}
		m, output := fourHosts(t), &strings.Builder{}
		m.Output = output
		for _, h := range m.hosts {
			h.connection = &connection{clean: &message{}}
		}
		m.hosts[1].clean.Changes = differences
		m.reportState()
		return differences, output.String()
	}
	if _, said := report(); !strings.HasPrefix(said, "All hosts are as they were") {
		t.Error(said)
	}
	if err := ethtool.SetFeatures(vethtest.A, map[string]bool{"rx-checksum": false}); err != nil {
		t.Fatal(err)
	}
	if err := netlink.LinkSetMTU(vethtest.Link(t, vethtest.A), 1400); err != nil {
		t.Fatal(err)
	}
	want := []string{vethtest.A + " MTU was 1500, and is 1400",
		vethtest.A + " rx-checksum was on, and is off"}
	got, said := report()
	if !slices.Equal(got, want) || strings.Contains(said, "as they were") ||
		!strings.Contains(said, "b: "+want[1]) {
		t.Errorf("%q\n%s", got, said)
	}
}

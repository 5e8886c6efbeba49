//go:build system || long

package bench

import (
	"slices"
	"testing"
)

func TestConfigFields(t *testing.T) {
	c := Config{Transport: "afxdp", Mode: "copy", ValueSize: 64, RatePerS: 1500.5}
	for name, want := range map[string]any{
		"transport": "afxdp", "value_size": 64, "rate_per_s": 1500.5, "multicast": "", "none": nil,
	} {
		if got := c.Field(name); got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
	other := c
	other.Mode, other.Clients = "zerocopy", 4
	want := []string{"mode: copy before, zerocopy after", "clients: 0 before, 4 after"}
	if got := c.Differences(&other); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if got := c.Differences(&c); len(got) > 0 {
		t.Errorf("a configuration differs from itself: %q", got)
	}
}

func TestSoundRuns(t *testing.T) {
	p := Point{Series: "memory",
		Runs: []Run{{Round: 1}, {Round: 2, Problems: []string{"lost"}}, {Round: 3}}}
	q := p.Sound()
	if len(q.Runs) != 2 || q.Runs[0].Round != 1 || q.Runs[1].Round != 3 || q.Series != "memory" {
		t.Errorf("%+v, want rounds 1 and 3", q)
	}
	if len(p.Runs) != 3 {
		t.Error("the point itself was changed")
	}
}

func TestUnknownLabelIsNoDifference(t *testing.T) {
	old, plain := &Config{}, &Config{Key: "none", Driver: "ice"}
	if got := old.Differences(plain); got != nil {
		t.Errorf("beside the file of an earlier release: %q", got)
	}
	if got := plain.Differences(&Config{Key: "encrypted", Driver: "ice"}); len(got) != 1 {
		t.Errorf("beside an encrypted run: %q", got)
	}
}

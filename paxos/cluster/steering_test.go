package cluster

import (
	"strings"
	"testing"
)

// TestSteering runs testdata/steering: what `cluster check` says about nodes that share a NIC.
func TestSteering(t *testing.T) {
	runEdited(t, "testdata/steering", func(t *testing.T, text string) string {
		f, _, err := Parse("cluster.toml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		var all, kept strings.Builder
		Explain(&all, f)
		for line := range strings.Lines(all.String()) {
			if strings.Contains(line, "frames") || strings.Contains(line, "steering") {
				kept.WriteString(strings.TrimLeft(line, " "))
			}
		}
		return kept.String()
	})
}

package main

import (
	"strings"
	"testing"
)

// `cluster check` refuses a file that every node would refuse.
func TestCheckRefusesLearnerOfBootstrappedCluster(t *testing.T) {
	t.Parallel()
	_, text, _ := runProgram(t, "cluster", "new", "--peers", "10.77.0.1,10.77.0.2,10.77.0.3")
	const learner = "\n[[node]]\nid = 9\nroles = [\"learner\", \"client\"]\nip = \"10.77.0.9\"\n"
	for text, refused := range map[string]bool{text: false, text + learner: true} {
		status, _, stderr := runProgram(t, "cluster", "check", file(t, "cluster.toml", text))
		if (status != 0) != refused || strings.Contains(stderr, "only replicas") != refused {
			t.Errorf("status %d: %s", status, stderr)
		}
	}
}

package main

import (
	"strings"
	"testing"
)

// A single role refuses a cluster of replicas, and its help offers no flag of such a cluster.
func TestSingleRolesAreNoReplicas(t *testing.T) {
	t.Parallel()
	const list = "127.0.0.1:1,127.0.0.1:2,127.0.0.1:3"
	_, text, _ := runProgram(t, "cluster", "new", "--peers", list)
	path := file(t, "cluster.toml", text)
	for _, role := range []string{"acceptor", "proposer", "learner"} {
		for _, source := range []string{"--peers=" + list, "--config=" + path} {
			refused(t, []string{role, source, "--id", "9", "--bootstrap", "--control", "",
				"--state-dir", t.TempDir()}, "lists only replicas", "`wirepaxos replica`")
		}
	}
	for _, role := range []string{"acceptor", "proposer", "learner", "replica"} {
		_, help, _ := runProgram(t, "help", role)
		for _, flag := range []string{"--peers", "--join", "--bootstrap", "--no-bootstrap"} {
			if offered := strings.Contains(help, flag); offered != (role == "replica") {
				t.Errorf("the help of %s has %s: %t", role, flag, offered)
			}
		}
	}
}

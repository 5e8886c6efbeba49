package main

import (
	"regexp"
	"strings"
	"testing"

	"wirepaxos/cmd/internal/helptest"
)

func TestHelp(t *testing.T) { helptest.Check(t, newRoot) }

// The flags that put a role on a NIC are in one example, and among the first flags.
func TestHelpOfRolesBeginsWithTheNIC(t *testing.T) {
	example := regexp.MustCompile(`-i \S+ --queue \S+ --core \S+ --busy-poll \S+ --experiment`)
	for _, role := range []string{"acceptor", "proposer", "learner", "replica", "client"} {
		help := helptest.Output(t, newRoot(), role, "--help")
		if !example.MatchString(help) {
			t.Errorf("%s: no example matches %v", role, example)
		}
		_, common, _ := strings.Cut(help, " Common:\n")
		common, _, _ = strings.Cut(common, "\n\n")
		for _, flag := range []string{"interface", "queue", "core", "busy-poll", "experiment"} {
			if !regexp.MustCompile(`(?m)^ +(-., )?--` + flag + " ").MatchString(common) {
				t.Errorf("%s: --%s is not among the common flags", role, flag)
			}
		}
	}
}

func TestUnknownHelpTopicIsAnError(t *testing.T) {
	for topic, want := range map[string]string{
		"steer":      "did you mean `wirepaxos help nic steer`?",
		"nic pigeon": "`wirepaxos help nic` lists the commands",
	} {
		root := newRoot()
		root.SetArgs(strings.Fields("help " + topic))
		if err := root.Execute(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("help %s: %v", topic, err)
		}
	}
}

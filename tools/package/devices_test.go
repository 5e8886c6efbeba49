package main

import (
	"os"
	"regexp"
	"testing"
)

// A node's private /dev needs three settings to have a device of root's. None may fail on a
// machine that lacks it.
func TestUnitsAdmitTheGenerationCounter(t *testing.T) {
	for _, name := range []string{"paxoskv@", "wirepaxos@"} {
		text, err := os.ReadFile("systemd/" + name + ".service")
		must(t, err)
		for _, setting := range []string{`ExecStartPre=-\+.*chmod a\+r /dev/vmclock0'`,
			"BindPaths=-/dev/vmclock0", "DeviceAllow=char-misc r"} {
			if !regexp.MustCompile("(?m)^" + setting + "$").Match(text) {
				t.Errorf("%s.service lacks %s", name, setting)
			}
		}
	}
}

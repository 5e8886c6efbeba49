package dataplane

import (
	"strings"
	"testing"
)

func TestSteerAdvice(t *testing.T) {
	for want, info := range map[string]Info{
		"run `command`":            {Steer: "command"},
		"keep node 1 running":      {Steer: "command", ReceivedBy: "node 1"},
		"give each process a veth": {Steer: "command", ReceivedBy: "node 1", CannotSteer: true},
	} {
		got := info.SteerAdvice()
		if !strings.HasPrefix(got, want) || strings.Contains(got, "command") == info.CannotSteer {
			t.Errorf("%+v: %s", info, got)
		}
	}
}

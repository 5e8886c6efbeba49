package main

import (
	"strings"
	"testing"

	"wirepaxos/bench/rig"
	"wirepaxos/dataplane/nic"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

// A role's words for --busy-poll mean the same to `nic tune`.
func TestBusyPollValuesOfTune(t *testing.T) {
	tier.System(t)
	for value, want := range map[string]uint32{"true": 2, "prefer": 2, "off": 0, "false": 0} {
		var tuning nic.Tuning
		err := tuneForPolling(&tuning, value)
		if err != nil || *tuning.DeferHardIRQs != want {
			t.Errorf("--busy-poll=%s: %d polls, %v", value, *tuning.DeferHardIRQs, err)
		}
	}
}

// A node that does not poll names a deferral for as long as it lasts, over both transports.
func TestNodeNamesADeferral(t *testing.T) {
	tier.System(t)
	t.Parallel()
	for _, transport := range []cluster.Transport{cluster.TransportUDP, cluster.TransportAFXDP} {
		t.Run(string(transport), func(t *testing.T) {
			b := newBedIn(t, rig.Config{Transport: transport})
			host, id := b.Hosts()[0].Name, b.Processes[0].Nodes[0]
			b.nic(host, "tune", "wp0", "--defer-hard-irqs", "2", "--gro-flush-timeout", "200us")
			defer b.nic(host, "restore", "wp0")
			b.startAll()
			b.goesOn("the start")
			const cure = "wirepaxos nic tune wp0 --defer-hard-irqs 0 --gro-flush-timeout 0"
			b.tells(id, cure)
			warns := func() bool {
				return strings.Contains(strings.Join(b.status(id).Trouble, "\n"), cure)
			}
			if !warns() {
				t.Errorf("the status does not name the deferral: %q", b.status(id).Trouble)
			}
			b.nic(host, "tune", "wp0", "--busy-poll=off")
			if warns() {
				t.Error("the status names a deferral that has ended")
			}
		})
	}
}

// The variables of a role do not reach flags of the same name that mean something else.
func TestRoleVariablesStayOutOfBenchmarks(t *testing.T) {
	tier.System(t)
	for command, flags := range map[string][]string{"peers": {"peers", "mtu"}, "core": {"key"}} {
		c, _, err := newRoot().Find([]string{"bench", command})
		if err != nil {
			t.Fatal(err)
		}
		for _, flag := range flags {
			t.Setenv("WIREPAXOS_"+strings.ToUpper(flag), "1400")
			err = c.Root().PersistentPreRunE(c, nil)
			if err != nil || c.Flags().Changed(flag) {
				t.Errorf("bench %s reads --%s from the environment: %v", command, flag, err)
			}
		}
	}
}

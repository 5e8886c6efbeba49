package main

import (
	"fmt"
	"os"
	"os/exec"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/paxos"
	"wirepaxos/tools/vmlab/internal/script"
)

const (
	wirepaxosProgram = "/bin/wirepaxos"
	clusterFile      = "/tmp/cluster.toml"
	keyFile          = "/tmp/cluster.key"
)

// writeCluster writes the cluster file of a point, which ends with timing, and a key.
func writeCluster(p script.Point, all hosts, timing string) error {
	if _, err := os.Stat(keyFile); err != nil {
		if err := exec.Command(wirepaxosProgram, "key", "new", keyFile).Run(); err != nil {
			return fmt.Errorf("key new: %w", err)
		}
	}
	transport := "afxdp"
	if p.Setup == script.UDP {
		transport = "udp"
	}
	maxValue := 8192
	if p.Stream {
		maxValue = paxos.MaxValueBytes // as in a cluster that starts with --peers
	}
	text := fmt.Sprintf(`cluster = "0x766d6c61622d6963"
transport = %q
storage = "memory"
max_value = %d
encrypt = %v
`, transport, maxValue, p.Key)
	for i, h := range all {
		roles := `"acceptor", "proposer", "learner"`
		if i == replicas {
			roles = `"client"`
		} else if p.Stream {
			roles += `, "client"`
		}
		text += fmt.Sprintf("\n[[node]]\nid = %d\nroles = [%s]\n", i+1, roles)
		if p.Setup == script.UDP {
			text += fmt.Sprintf("ip = \"%v\"\n", h.ip)
		} else {
			text += fmt.Sprintf("interface = %q\nmac = \"%v\"\n", h.nic, h.mac)
		}
	}
	return os.WriteFile(clusterFile, []byte(text+timing), 0o644)
}

// modeOf returns the mode that the ports of a point must have.
func modeOf(p script.Point) string {
	switch p.Setup {
	case script.UDP:
		return ""
	case script.Copy:
		return afxdp.ModeCopy
	}
	return afxdp.ModeZeroCopy
}

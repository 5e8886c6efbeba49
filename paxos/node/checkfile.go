package node

import (
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/config"
)

// CheckFile returns the error with which Found would refuse a valid file on every machine, or nil.
func CheckFile(f *cluster.File) error {
	if f.Cluster != 0 {
		return nil
	}
	_, err := config.Charter(f)
	return err
}

package rig

import (
	"os"
	"path/filepath"

	"wirepaxos/paxos"
	"wirepaxos/paxos/seal"
)

// WriteKeys writes the key files of a cluster into its directory. The client's keys are derived
// from the cluster's.
func (p *Plan) WriteKeys(dir string, keys seal.Keys) error {
	forClient, err := keys.ForClient(paxos.NodeID(p.Client))
	if err != nil {
		return err
	}
	err = os.WriteFile(filepath.Join(dir, clientKey), []byte(forClient.String()), 0o600)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, clusterKey), []byte(keys.String()), 0o600)
}

const (
	clusterKey = "cluster.key"
	clientKey  = "client.key"
)

// KeyIn returns the key file of a cluster that was written into dir, or "" if it has no keys. A
// client with a process of its own has another file than the rest.
func KeyIn(dir string, clientAlone bool) string {
	name := clusterKey
	if clientAlone {
		name = clientKey
	}
	path := filepath.Join(dir, name)
	if _, err := os.Stat(path); err != nil {
		return ""
	}
	return path
}

// KeyFlag returns the end of a command that starts a process of the cluster in dir: " --key FILE",
// or "" if it has no keys.
func KeyFlag(dir string, clientAlone bool) string {
	if path := KeyIn(dir, clientAlone); path != "" {
		return " --key " + path
	}
	return ""
}

func (c *Config) keyed() bool { return c.Sealed || c.Encrypted }

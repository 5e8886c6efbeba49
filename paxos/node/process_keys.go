package node

import (
	"errors"
	"fmt"
	"slices"

	"wirepaxos/internal/wait"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/seal"
)

// loadKeys reads the key file, if there is one, and refuses keys that are not for this endpoint.
func (s *Spec) loadKeys(local cluster.Endpoint) (seal.Keys, error) {
	if s.KeyFile == "" {
		return nil, s.checkKeyless(local)
	}
	keys, err := seal.Load(s.KeyFile)
	if err != nil {
		return nil, err
	}
	if keys.OnlyCalls() {
		advice := "give this server the cluster's key, from which that one was derived"
		if !slices.ContainsFunc(local.Nodes, isServer) {
			advice = "this client is a node, and needs its own key from `wirepaxos key client`"
		}
		return nil, fmt.Errorf("key file %s is from `wirepaxos key caller`, and only for the "+
			"remote clients of replica.Dial: %s", s.KeyFile, advice)
	}
	id := uint16(keys.Client())
	for _, n := range local.Nodes {
		if id != 0 && (n.ID != id || n.Roles != cluster.Client) {
			return nil, fmt.Errorf("key file %s is only for client %d, and this is node %d (%v): "+
				"give a server the cluster's key, and a client its own from `wirepaxos key "+
				"client`",
				s.KeyFile, id, n.ID, n.Roles)
		}
	}
	return keys, nil
}

func isServer(n cluster.Node) bool { return n.Roles != cluster.Client }

// checkKeyless refuses a server without a key that other machines can reach, unless it is Insecure.
// A client cannot expose the cluster: servers with a key do not listen to it.
func (s *Spec) checkKeyless(local cluster.Endpoint) error {
	if s.Insecure || s.File.IsLocal() || !slices.ContainsFunc(local.Nodes, isServer) {
		return nil
	}
	return errors.New("a key is missing, so any host on the network could read and change the " +
		"data: make one with `wirepaxos key new FILE`, and give that file to all nodes with " +
		"--key (Config.KeyFile). If this cluster runs without a key already, add --insecure " +
		`(Config.Insecure), and then see "A first key" in operations.md`)
}

// ReloadKeys reads the key file again, and changes the keys between two cycles. After an error the
// old keys stay.
func (p *Process) ReloadKeys() error {
	if p.spec.KeyFile == "" {
		return errors.New("this process has no key file: start it again with --key FILE")
	}
	keys, err := wait.Read(p.spec.KeyFile, func() (seal.Keys, error) {
		return p.spec.loadKeys(p.endpoint)
	})
	if err != nil {
		return fmt.Errorf("the old keys stay: %w", err)
	}
	var encrypted, encrypts bool
	p.Inspect(func() {
		encrypted = p.node.net.Encrypts()
		p.node.SetKeys(keys)
		encrypts = p.node.net.Encrypts()
	})
	if encrypted && !encrypts {
		p.spec.warn(`frames are no longer encrypted: if they should be, give %s the lines `+
			`"send KEY" and "encrypt", and reload it`, p.spec.KeyFile)
	}
	return nil
}

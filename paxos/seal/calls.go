package seal

// ForCalls derives the secret for the frames of replica.Client from a cluster's key. It returns nil
// for Plain and for the key of a single client.
func (k Key) ForCalls() []byte {
	if k == Plain || k.client != 0 {
		return nil
	}
	return k.derive("wirepaxos calls", len(k.secret))
}

package control

// recentS is how long an unencrypted frame is reported. Its sender may be a client that has ended.
const recentS = 60

// lagsInEncryption reports whether this process encrypts, and a peer lately did not.
func (s *Status) lagsInEncryption(p *PeerStatus) bool {
	return s.Encrypted && p.Heard && !p.Encrypted && p.HeardS < recentS
}

// encryptionWarnings names the peers that do not encrypt, while this process does.
func encryptionWarnings(s *Status) (t warnings) {
	for _, p := range s.Peers {
		if s.lagsInEncryption(&p) {
			t.add("node %d does not encrypt, so its values can be read on the network: add the line "+
				"\"encrypt\" to its key file and run `wirepaxos key reload`", p.Node)
		}
	}
	return t
}

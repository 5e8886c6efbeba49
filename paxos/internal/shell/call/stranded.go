package call

// A disaster recovery or a reset gives the cluster another id, and a caller stays with the one that
// it has dialled. Its owner ends the calls, which would wait for ever. PROTOCOL.md, Q37.

// strandedNs is how long a caller waits for silent replicas while others are of another cluster.
const strandedNs = 30 * probeNs

// checkStranded is called at each probe.
func (c *Caller) checkStranded() {
	foreign, listed := 0, 0
	for i := range c.peers {
		p := &c.peers[i]
		if p.listed {
			listed++
		}
		if p.foreignAt != 0 && c.now-p.foreignAt < 3*probeNs {
			foreign++
		}
	}
	if _, answers := c.Heard(); answers || foreign == 0 {
		c.aloneSince = c.now
		c.stranded = false
		return
	}
	c.stranded = foreign == listed || c.now-c.aloneSince >= strandedNs
}

// Stranded reports whether the caller's replicas have become those of another cluster.
func (c *Caller) Stranded() bool { return c.stranded }

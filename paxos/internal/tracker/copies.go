package tracker

import "wirepaxos/paxos/internal/wire"

// Copies decides whether enough learners have delivered an instance to trim it. A learner that
// falls below the low watermark needs a snapshot, and only a learner that runs the application can
// send the application's state. PROTOCOL.md, "Two disks".
//
// The cluster file does not say which learners run the application. Each says so in its lease
// renewal (Hi), which every proposer receives.
type Copies struct {
	all     wire.NodeSet // the learners of the cluster file
	durable bool

	// As of the last Hi of each learner.
	plain     wire.NodeSet // cannot send the application's state
	witnesses wire.NodeSet // their Hi proves that some learner runs an application
	Excused   wire.NodeSet // sent FlagAway: their state does not count as a copy
}

// note records a Hi. overtaken says that a later Hi with a higher watermark arrived first.
func (c *Copies) note(m *wire.Message, overtaken bool) {
	// Release 0.2.0 sets neither FlagValues nor FlagPlain. Its learners without an application
	// support any feature level.
	holds := m.Flags&wire.FlagValues != 0
	anyLevel := !holds && wire.SupportedLevel(m).Application == wire.AnyLevel
	flagged := m.Flags&wire.FlagPlain != 0
	c.plain = wire.With(c.plain, m.From, flagged || anyLevel)
	// An application feature level above 0 proves that some learner runs an application, unless the
	// sender has FlagPlain and may have raised the level itself.
	raised := wire.LevelInForce(m).Application > 0 && (anyLevel || !flagged)
	c.witnesses = wire.With(c.witnesses, m.From, holds || raised)
	c.Excused = wire.With(c.Excused, m.From, m.Flags&wire.FlagAway != 0 ||
		overtaken && c.Excused.Has(m.From))
}

// holders returns the learners that can send a complete snapshot. If there is an application, it
// excludes the learners that are known to be unable to send the application's state.
func (c *Copies) holders() wire.NodeSet {
	if c.witnesses == 0 || c.plain == c.all {
		return c.all
	}
	return c.all &^ c.plain
}

// Missing returns how many learners are needed to trim, in addition to have.
func (c *Copies) Missing(have wire.NodeSet) int {
	have &^= c.Excused
	holders := c.holders()
	return max(0, wire.CopiesAmong(c.all.Len(), c.durable)-have.Len(),
		wire.CopiesAmong(holders.Len(), c.durable)-(have&holders).Len())
}

// FewHolders returns how many learners can send a complete snapshot, if they are too few for the
// copies that a cluster with this many learners should keep. Otherwise it returns 0.
func (c *Copies) FewHolders() int {
	n := c.holders().Len()
	if wire.CopiesAmong(n, c.durable) == wire.CopiesAmong(c.all.Len(), c.durable) {
		return 0
	}
	return n
}

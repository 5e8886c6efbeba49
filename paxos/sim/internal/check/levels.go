package check

import (
	"encoding/binary"

	"wirepaxos/paxos"
)

// levels checks the feature level at which learners apply the log (PROTOCOL.md, "Level"):
//
//	level  a learner applies each value at the highest feature level set by an earlier instance,
//	       and never at a level that its program does not support
type levels struct {
	ignore
	suite  *Suite
	ledger *ledger
	rises  []rise
	read   paxos.Instance // those below are in rises
}

// rise is a log entry that raises the feature level, and the level in force from then on.
type rise struct {
	instance paxos.Instance
	level    paxos.Level
}

func (c *levels) onDelivered(a *Actor, d *paxos.Delivery) {
	want := c.before(d.Instance)
	if d.Level != want {
		c.suite.Fail("level", "%v applies instance %d by level %v, and the log says %v", a,
			d.Instance, d.Level, want)
	}
	if want.Library > a.Level.Library || want.Application > a.Level.Application {
		c.suite.Fail("level", "%v can apply level %v, and applies instance %d, which needs %v", a,
			a.Level, d.Instance, want)
	}
}

// before returns the feature level in force in an instance. All earlier instances are chosen.
func (c *levels) before(i paxos.Instance) (level paxos.Level) {
	for ; c.read < i; c.read++ {
		batch, ok := c.ledger.chosen(c.read)
		if !ok {
			break
		}
		if next, ok := riseIn(batch); ok {
			if n := len(c.rises); n > 0 {
				last := c.rises[n-1].level
				next.Library = max(next.Library, last.Library)
				next.Application = max(next.Application, last.Application)
			}
			c.rises = append(c.rises, rise{c.read, next})
		}
	}
	for _, r := range c.rises {
		if r.instance < i {
			level = r.level
		}
	}
	return level
}

// riseIn returns the feature level that a batch sets, if any. Such a batch is one 8-byte value of
// kind 0 without a client: library level u32, application level u32.
func riseIn(batch []byte) (level paxos.Level, ok bool) {
	const header, size = 24, 8
	le := binary.LittleEndian
	if len(batch) != header+size || le.Uint32(batch) != size || le.Uint64(batch[8:]) != 0 {
		return level, false
	}
	return paxos.Level{Library: le.Uint32(batch[header:]),
		Application: le.Uint32(batch[header+4:])}, true
}

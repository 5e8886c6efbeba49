package sim

// maxRestless is the most turns in a row that receive nothing and ask for the next one at once. A
// role may need some of them, to work off messages that did not fit its outbox.
const maxRestless = 1000

// checkRest checks that a loop without work sleeps. A deadline that stays in the past takes a whole
// core, and on a small machine takes it from the nodes that could help.
func (m *machine) checkRest(work int, due int64) {
	if work > 0 || due > m.w.now {
		m.restless = 0
		return
	}
	m.restless++
	if m.restless == maxRestless {
		m.w.suite.Fail("rest", "%s received nothing in %d turns, and does not sleep: %s", m.name,
			maxRestless, m.w.describe())
	}
}

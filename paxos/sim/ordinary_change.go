package sim

// Failures in the few milliseconds of a membership change, which steps at random times would miss.

const killAtChange verb = "kill the process on {at} when it delivers a change of the members"

// failAtChange lets a process fail during a change that replaces or readmits another one.
func (c *composer) failAtChange(v *place) {
	victim := c.victim()
	if victim == nil {
		return
	}
	c.then(step{verb: killAtChange, at: victim.index})
	pick(&c.timing, (*composer).wipe, (*composer).changeMembers)(c, v)
}

// onChangeDelivered kills a process that the step killAtChange has marked.
func (o *ordinary) onChangeDelivered(v *place) {
	if v.doomed != v.process {
		return
	}
	o.w.events.Add(o.w.now+v.random.below(pick(&v.random, ms, 10*ms)), func() {
		if v.process != nil && v.doomed == v.process {
			o.end(v, v.kill)
		}
	})
}

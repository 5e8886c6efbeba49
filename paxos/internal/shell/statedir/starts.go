package statedir

// CountStart advances the restart counter of a process's nodes. The result is higher than at every
// earlier start of any of them, not below atLeast, and on disk before it returns.
func CountStart(nodes []*State, atLeast uint64) (start uint64, err error) {
	start = max(1, atLeast)
	for _, s := range nodes {
		last, err := s.restartCounter(keyStarts)
		if err != nil {
			return 0, err
		}
		start = max(start, last+1)
	}
	if err := replaceAll(nodes, keyStarts, start); err != nil {
		return 0, err
	}
	return start, nil
}

// CountStartTicks is CountStart in ticks, which are 256ths of its unit. If atLeast is the time,
// several starts in one second do not take the counter ahead of the clock. The counter increases
// even if calls of the two functions are mixed.
func CountStartTicks(nodes []*State, atLeast uint64) (ticks uint64, err error) {
	ticks = atLeast
	for _, s := range nodes {
		whole, err := s.restartCounter(keyStarts)
		if err != nil {
			return 0, err
		}
		last, err := s.restartCounter(keyTicks)
		if err != nil {
			return 0, err
		}
		if last>>8 < whole { // CountStart came later, and its start may have any fraction
			last = whole<<8 | 0xff
		}
		ticks = max(ticks, last+1)
	}
	// "starts" goes first, so that it is never behind "ticks", even after a crash.
	if err := replaceAll(nodes, keyStarts, ticks>>8); err != nil {
		return 0, err
	}
	if err := replaceAll(nodes, keyTicks, ticks); err != nil {
		return 0, err
	}
	return ticks, nil
}

func (s *State) restartCounter(ending string) (uint64, error) {
	return s.number(ending, "this node must not send authenticated frames", "remove it")
}

func replaceAll(nodes []*State, ending string, value uint64) error {
	for _, s := range nodes {
		if err := s.replace(ending, value); err != nil {
			return err
		}
	}
	return nil
}

package store

import "slices"

// Level is the highest level that this store can apply: see "Upgrades" in package replica. A new
// command takes the next one, and so does a change of what a command does.
const Level = 2

// since has the levels of new commands. Before, a command is as unknown as it is to the stores that
// lack it.
var since = map[string]uint32{"dump": 2, "restore": 2}

func init() {
	for _, command := range slices.Concat(streamCommands, settingCommands) {
		since[command.Name] = 2
	}
}

// lookup is Lookup for a request that all replicas run.
func (s *Store) lookup(name []byte) *Command {
	command := Lookup(name)
	if command != nil && since[command.Name] > s.level {
		s.call.volatile = true // the level may have risen since the last request: the log knows
		return nil
	}
	return command
}

package store

import (
	"slices"
	"time"
)

// Level is the highest level that this store can apply: see "Upgrades" in package replica. A new
// command takes the next one, and so does a change of what a command does.
const Level = 6

// since has the levels of new commands. Before, a command is as unknown as it is to the stores that
// lack it.
var since = map[string]uint32{"dump": 2, "restore": 2}

func init() {
	for _, command := range slices.Concat(streamCommands, settingCommands) {
		since[command.Name] = 2
	}
}

// over returns the latest deadline that has passed when the log's clock shows now. That clock
// counts whole milliseconds, so a time is sure to have passed only when it shows more. Before level
// 3 keys ended when it showed as much: up to a millisecond early.
func over(now time.Duration, level uint32) int64 {
	if level < 3 {
		return now.Milliseconds()
	}
	return now.Milliseconds() - 1
}

// lookup is Lookup for a request that all replicas run.
func (s *Store) lookup(name []byte) *Command {
	command := Lookup(name)
	if command != nil && s.level < Level && since[command.Name] > s.level {
		s.call.volatile = true // the level may have risen since the last request: the log knows
		return nil
	}
	return command
}

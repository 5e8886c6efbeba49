package store

import (
	"slices"
	"time"
)

// Level is the highest feature level that this store can apply: see "Upgrades" in package replica.
// Adding a command or changing its effect needs a new level.
const Level = 7

// AppliedLevel returns the feature level of the last request.
func (s *Store) AppliedLevel() uint32 { return s.level }

// since maps a command to the feature level that introduced it. Below that level it is unknown, as
// it is to older versions.
var since = map[string]uint32{"dump": 2, "restore": 2}

func init() {
	for _, command := range slices.Concat(streamCommands, settingCommands) {
		since[command.Name] = 2
	}
}

// lastExpired returns the latest expiry time that has passed at log time now. The clock counts
// whole milliseconds, so it must be strictly past the expiry time. Below feature level 3 equality
// was enough, and keys expired up to a millisecond early.
func lastExpired(now time.Duration, level uint32) int64 {
	if level < 3 {
		return now.Milliseconds()
	}
	return now.Milliseconds() - 1
}

// lookup is Lookup for a request that all replicas run.
func (s *Store) lookup(name []byte) *Command {
	command := Lookup(name)
	if command != nil && s.level < Level && since[command.Name] > s.level {
		s.call.volatile = true // the feature level may have risen since the last request
		return nil
	}
	return command
}

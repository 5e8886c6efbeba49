package store

import (
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// Level is the highest feature level that this store can apply: see "Upgrades" in package replica.
// Adding a command or changing its effect needs a new level. Package feature lists them.
const Level = feature.Highest

// AppliedLevel returns the feature level of the last request.
//
//go:noinline
func (store *Store) AppliedLevel() uint32 {
	s := datasetOf(store)
	return s.level
}

// since maps a command to the feature level that introduced it. Below that level it is unknown, as
// it is to older versions.
var since = map[string]uint32{"dump": feature.Dump, "restore": feature.Dump}

func init() {
	for _, command := range streamCommands {
		since[command.name] = feature.Streams
	}
	for _, command := range settingCommands {
		since[command.name] = feature.Settings
	}
}

// lastExpired returns the latest expiry time that has passed at log time now. The clock counts
// whole milliseconds, so it must be strictly past the expiry time. Below feature level 3 equality
// was enough, and keys expired up to a millisecond early.
func lastExpired(now time.Duration, level uint32) int64 {
	if level < feature.StrictExpiry {
		return now.Milliseconds()
	}
	return now.Milliseconds() - 1
}

// lookup is Lookup for a request that all replicas run.
func (s *dataset) lookup(name []byte) *Command {
	command := Lookup(name)
	if command != nil && s.level < Level && since[command.Name] > s.level {
		s.call.volatile = true // the feature level may have risen since the last request
		return nil
	}
	return command
}

package store

import (
	"slices"
	"time"
)

// Level is the highest feature level that this store can apply: see "Upgrades" in package replica.
// Adding a command or changing its effect needs a new level. Each level brought these changes:
//
//  1. CLIENT TRACKING exists, the replicas agree on a master, and an aborted script is rolled back.
//  2. Streams, CONFIG SET and MEMORY USAGE exist.
//  3. A key no longer expires up to a millisecond early.
//  4. Writes have a budget, and Lua's floating-point results do not depend on the CPU.
//  5. On SIGTERM the master for Sentinel clients hands that role to another replica.
//  6. The replicas share one queue of blocked clients. Scripts can have #!lua flags, and an OOM
//     error no longer rolls one back halfway through.
//  7. Small collections count towards maxmemory as packed, and scripts can be evicted. Freed memory
//     returns to the budget. Fewer writes that change nothing abort a transaction under WATCH.
//  8. GT and LT of EXPIRE and PEXPIRE compare by the replicated clock. Keys expire without a
//     request: see Store.Expire.
const Level = 8

// AppliedLevel returns the feature level of the last request.
//
//go:noinline
func (store *Store) AppliedLevel() uint32 {
	s := datasetOf(store)
	return s.level
}

// since maps a command to the feature level that introduced it. Below that level it is unknown, as
// it is to older versions.
var since = map[string]uint32{"dump": 2, "restore": 2}

func init() {
	for _, command := range slices.Concat(streamCommands, settingCommands) {
		since[command.name] = 2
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
func (s *dataset) lookup(name []byte) *Command {
	command := Lookup(name)
	if command != nil && s.level < Level && since[command.Name] > s.level {
		s.call.volatile = true // the feature level may have risen since the last request
		return nil
	}
	return command
}

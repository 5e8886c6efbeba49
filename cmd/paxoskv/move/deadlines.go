package move

import (
	"fmt"
	"strconv"
)

// While commands may still come, no key must expire: the next command may be the one that gave it
// more time, long ago. Redis's replicas wait for a DEL instead. The importer holds deadlines back
// by adding heldBy to them, and takes that off at the end. So they move with their keys through
// RENAME, COPY and SWAPDB.
//
// Deadlines from farAway on, the year 5138, stay as they are. All sums are exact in Lua.
const (
	heldBy  = 7_000_000_000_000_000
	farAway = 100_000_000_000_000
)

// deadline returns what the store is told for a time in milliseconds since 1970.
func (i *importer) deadline(at int64) string {
	switch {
	case !i.holding:
	case at < farAway:
		at, i.holds = max(at, 0)+heldBy, true
	case heldBy <= at && at < heldBy+farAway: // it would seem to be held
		at = heldBy + farAway
	}
	return strconv.FormatInt(at, 10)
}

// releasedAtOnce is about how many keys one call of releaseScript looks at.
const releasedAtOnce = 4000

// releaseScript gives some keys their deadlines, and returns the cursor for the next ones.
var releaseScript = fmt.Sprintf(`local found = redis.call('SCAN', ARGV[1], 'COUNT', %d)
for _, key in ipairs(found[2]) do
	local at = redis.call('PEXPIRETIME', key) - %d
	if at >= 0 and at < %d then redis.call('PEXPIREAT', key, at) end
end
return found[1]`, releasedAtOnce, heldBy, farAway)

// release lets keys expire again.
func (i *importer) release() error {
	if !i.holds {
		return nil
	}
	seen := 0
	return i.eachDatabase(func() error {
		for cursor := "0"; ; {
			reply, err := i.target.do("EVAL", releaseScript, "0", cursor)
			if cursor = fmt.Sprint(reply); err != nil || cursor == "0" {
				return err
			}
			if seen += releasedAtOnce; i.isDue() {
				i.tell("%d keys have their deadlines back", seen)
			}
		}
	})
}

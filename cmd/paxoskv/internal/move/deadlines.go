package move

import (
	"fmt"
	"strconv"
)

// No key may expire during replay, since a later command may extend its TTL. Redis replicas wait
// for a DEL instead. The importer postpones expiry times by adding heldBy, and subtracts it at the
// end. That way they follow their keys through RENAME, COPY and SWAPDB.
//
// Expiry times from farAway on, the year 5138, stay as they are. All sums are exact in Lua.
const (
	heldBy  = 7_000_000_000_000_000
	farAway = 100_000_000_000_000
)

// deadline returns the expiry time to send to the store for a time in Unix milliseconds.
func (i *importer) deadline(at int64) string {
	switch {
	case !i.holding:
	case at < farAway:
		at, i.holds = max(at, 0)+heldBy, true
	case heldBy <= at && at < heldBy+farAway: // it would be mistaken for a postponed one
		at = heldBy + farAway
	}
	return strconv.FormatInt(at, 10)
}

// releasedAtOnce is about how many keys one call of releaseScript looks at.
const releasedAtOnce = 4000

// releaseScript subtracts heldBy from the postponed expiry times of one SCAN batch of keys. It
// returns the next SCAN cursor.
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
			cursor = fmt.Sprint(reply)
			if err != nil || cursor == "0" {
				return err
			}
			seen += releasedAtOnce
			if i.isDue() {
				i.printf("%d keys have their deadlines back", seen)
			}
		}
	})
}

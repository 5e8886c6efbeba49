package scenario

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// StoreRows are the parts of the scenario "store".
var StoreRows = []string{"set", "get", "machine", "kill", "idle", "durable", "expiring", "keys",
	"delete", "checkpoints", "large", "space", "commands"}

// The rows that grow with Options.Keys have aims only at boundKeys. The defaults keep runs short.
const (
	boundKeys, defaultKeys, quickKeys = 1_000_000, 50_000, 5_000
	minKeys, maxKeys                  = 100, 100_000_000
)

// checkStore is check for the options of the scenario "store".
func (o *Options) checkStore() error {
	for _, row := range o.Rows {
		if !slices.Contains(StoreRows, row) {
			return fmt.Errorf("rows %s does not exist: %s", row, strings.Join(StoreRows, ", "))
		}
	}
	o.Seed = cmp.Or(o.Seed, 1+rand.Uint64N(1e6))
	fill(&o.Keys, o.Quick, defaultKeys, quickKeys)
	if o.Keys < minKeys || o.Keys > maxKeys {
		return fmt.Errorf("keys %d: want %d to %d", o.Keys, minKeys, maxKeys)
	}
	return nil
}

func (o *Options) hasRow(row string) bool {
	return len(o.Rows) == 0 || slices.Contains(o.Rows, row)
}

// steadyTime returns the length of a load in the row "checkpoints". Even a small store writes a
// checkpoint only after 48 MiB of log, so a run of the default size lasts long enough for that.
func (o *Options) steadyTime() time.Duration {
	return max(o.scaled(storeSteady), o.spaceTime(storeSteady/2))
}

// scaled scales d from boundKeys to o.Keys. The result is at least o.Duration.
func (o *Options) scaled(d time.Duration) time.Duration {
	return max(o.Duration, d/boundKeys*time.Duration(o.Keys))
}

// largeSize returns the bytes of the value of the row "large".
func (o *Options) largeSize() int { return storeLargeSize * min(o.Keys, boundKeys) / boundKeys }

// twoSizes returns the sizes of the rows "checkpoints" and "commands".
func (o *Options) twoSizes() (few, many int) { return o.Keys / 5, 2 * o.Keys }

// The loads. The median latency is measured with one client.
var (
	storeSet     = storeLoad{"set", "set", 50, 1, storeValue}
	storeSetMany = storeLoad{"set-16", "set", 50, 16, storeValue}
	storeSetOne  = storeLoad{"set-alone", "set", 1, 1, storeValue}
	storeGetMany = storeLoad{"get-16", "get", 50, 16, ""}
	storeFill    = storeLoad{"fill", "set", 1, 100, storeValue}
	storeDelete  = storeLoad{"delete", "del", 50, 16, ""}

	storeGet            = storeLoad{"get", "get", 50, 1, ""}
	storeGetOne         = storeLoad{"get-alone", "get", 1, 1, ""}
	storeGetExpiring    = storeLoad{"get-expiring", "get-expiring", 50, 1, ""}
	storeGetExpiringOne = storeLoad{"get-expiring-alone", "get-expiring", 1, 1, ""}
	storeFillExpiring   = storeLoad{"fill-expiring", "set-expiring", 1, 100, storeValue}
)

// storeTurns returns the systems of a round, with the steps of the rows that were asked for.
func (o *Options) storeTurns() (turns []*storeServers) {
	turn := func(y *storeSystem, steps ...storeStep) {
		steps = slices.DeleteFunc(steps, func(s storeStep) bool { return !o.hasRow(s.row) })
		if len(steps) > 0 {
			turns = append(turns, &storeServers{Options: o, storeSystem: y, steps: steps})
		}
	}
	load := func(row string, l *storeLoad) storeStep {
		return storeStep{row, l.name, o.Duration + o.Warmup, l, nil}
	}
	writing := func(keys int) time.Duration { return time.Duration(keys) * 20 * time.Microsecond }

	kill := storeStep{"kill", "kill", time.Second, nil, (*storeServers).failover}
	turn(ownInMemory, storeStep{"idle", "idle", storeIdle, nil, (*storeServers).idle},
		load("set", &storeSet), load("set", &storeSetMany), load("set", &storeSetOne),
		load("get", &storeGetMany), kill, kill, kill)
	turn(redisCopied, load("set", &storeSet), load("set", &storeSetMany), load("set", &storeSetOne))
	turn(redisAlone, load("get", &storeGetMany))
	for _, y := range []*storeSystem{ownDurable, redisDurable} {
		turn(y, load("durable", &storeSet))
	}
	turn(ownDurable, load("expiring", &storeGet), load("expiring", &storeGetExpiring),
		load("expiring", &storeGetOne), load("expiring", &storeGetExpiringOne))
	turn(redisAlone, load("expiring", &storeGetExpiring), load("expiring", &storeGetExpiringOne))
	manyKeys := storeStep{"keys", "keys", writing(o.Keys), nil, (*storeServers).manyKeys}
	turn(ownInMemory, manyKeys,
		storeStep{"keys", "restart", time.Second, nil, (*storeServers).restart},
		storeStep{"delete", "delete", writing(o.Keys) + o.scaled(storeShrinks), nil,
			(*storeServers).deleteKeys})
	turn(redisCopied, manyKeys)
	few, many := o.twoSizes()
	for _, keys := range []int{few, many} {
		turn(ownInMemory, storeStep{"checkpoints", fmt.Sprint("checkpoints-", keys),
			writing(keys) + o.steadyTime(), nil,
			func(s *storeServers, ctx context.Context) (figures, error) {
				return s.checkpoints(ctx, keys)
			}})
	}
	for _, y := range []*storeSystem{ownInMemory, redisCopied} {
		turn(y, storeStep{"large", "large", 2 * time.Second, nil, (*storeServers).largeValues})
	}
	for _, y := range []*storeSystem{ownDurable, redisDurable} {
		turn(y, storeStep{"large", "large", 2 * time.Second, nil, (*storeServers).durableSets})
	}
	for _, y := range []*storeSystem{ownDurable, redisAlone} {
		turn(y, storeStep{"space", "space", 3 * o.spaceTime(spaceSettles), nil,
			(*storeServers).space})
	}
	turn(ownAlone, o.commandSteps()...)
	turn(redisAlone, o.commandSteps()...)
	return turns
}

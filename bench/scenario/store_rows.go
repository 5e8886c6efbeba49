package scenario

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"wirepaxos/bench"
)

// StoreRows are the parts of the scenario "store".
var StoreRows = []string{"set", "get", "machine", "kill", "idle", "durable", "keys", "delete",
	"checkpoints", "large"}

// heavyRows grow with Options.Keys.
var heavyRows = []string{"keys", "delete", "checkpoints", "large"}

// The targets of the heavy rows assume boundKeys keys. The defaults are lower, to keep runs short.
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
	fill(&o.Keys, o.Quick, defaultKeys, quickKeys)
	if o.Keys < minKeys || o.Keys > maxKeys {
		return fmt.Errorf("keys %d: want %d to %d", o.Keys, minKeys, maxKeys)
	}
	return nil
}

func (o *Options) hasRow(row string) bool {
	return len(o.Rows) == 0 || slices.Contains(o.Rows, row)
}

// scaled scales d from boundKeys to o.Keys. The result is at least o.Duration.
func (o *Options) scaled(d time.Duration) time.Duration {
	return max(o.Duration, d/boundKeys*time.Duration(o.Keys))
}

// largeSize returns the bytes of the value of the row "large".
func (o *Options) largeSize() int { return storeLargeSize * min(o.Keys, boundKeys) / boundKeys }

// checkpointKeys returns the two sizes of the row "checkpoints".
func (o *Options) checkpointKeys() (few, many int) { return o.Keys / 5, 2 * o.Keys }

// The loads. The median latency is measured with one client.
var (
	storeSet     = storeLoad{"set", "set", 50, 1, storeValue}
	storeSetMany = storeLoad{"set-16", "set", 50, 16, storeValue}
	storeSetOne  = storeLoad{"set-alone", "set", 1, 1, storeValue}
	storeGetMany = storeLoad{"get-16", "get", 50, 16, ""}
	storeFill    = storeLoad{"fill", "set", 1, 100, storeValue}
	storeDelete  = storeLoad{"delete", "del", 50, 16, ""}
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
	manyKeys := storeStep{"keys", "keys", writing(o.Keys), nil, (*storeServers).manyKeys}
	turn(ownInMemory, manyKeys,
		storeStep{"keys", "restart", time.Second, nil, (*storeServers).restart},
		storeStep{"delete", "delete", writing(o.Keys) + o.scaled(storeShrinks), nil,
			(*storeServers).deleteKeys})
	turn(redisCopied, manyKeys)
	few, many := o.checkpointKeys()
	for _, keys := range []int{few, many} {
		turn(ownInMemory, storeStep{"checkpoints", fmt.Sprint("checkpoints-", keys),
			writing(keys) + o.scaled(storeSteady), nil,
			func(s *storeServers, ctx context.Context) (figures, error) {
				return s.checkpoints(ctx, keys)
			}})
	}
	for _, y := range []*storeSystem{ownInMemory, redisCopied} {
		turn(y, storeStep{"large", "large", 2 * time.Second, nil, (*storeServers).largeValues})
	}
	return turns
}

// sound returns the runs of the points of a name that passed the check, as one point.
func sound(s *bench.Scenario, name string) *bench.Point {
	all := &bench.Point{}
	for _, p := range s.Points {
		if p.Name == name {
			all.Name, all.Runs = name, append(all.Runs, p.Sound().Runs...)
		}
	}
	return all
}

// storeAims compares the measurements with the store's performance targets.
func (o *Options) storeAims(s *bench.Scenario) (aims []bench.Aim) {
	atMost := func(bound float64, measured bench.Spread, what string) {
		aims = append(aims, bench.Aim{What: what, Measured: measured, Bound: bound})
	}
	spread := func(name, of string) bench.Spread { return sound(s, name).Over(figure(of)) }
	ratio := func(own, other string, of func(*bench.Run) float64) bench.Spread {
		return bench.Ratio(sound(s, own), sound(s, other), of)
	}
	faster := func(bound float64, own, other, what string) {
		aims = append(aims, bench.Aim{What: what, Bound: bound, IsLeast: true,
			Measured: ratio(own, other, (*bench.Run).Rate)})
	}
	faster(1.5, "paxoskv-set", "redis-wait-set",
		"SET, 50 clients, 1 a burst: values/s / Redis with WAIT 1")
	faster(1.5, "paxoskv-set-16", "redis-wait-set-16",
		"SET, 50 clients, 16 a burst: values/s / Redis with WAIT 1")
	atMost(0.8, ratio("paxoskv-set-alone", "redis-wait-set-alone",
		func(r *bench.Run) float64 { return r.LatencyUs.P50 }),
		"SET, 1 client: median latency / Redis with WAIT 1")
	faster(0.9, "paxoskv-get-16", "redis-get-16",
		"GET, 50 clients, 16 a burst: values/s / Redis alone")
	faster(0.8, "mem-counter", "mem-without",
		"over memory, a machine that counts: values/s / without")
	atMost(150, spread("paxoskv-kill", "next_set_ms"),
		"leading replica killed with -9: ms to the next SET elsewhere")
	atMost(3, spread("paxoskv-idle", "cpu_percent"), "three idle replicas: % of a core")
	atMost(60, spread("paxoskv-idle", "memory_mb"), "largest idle replica: MB")
	faster(1.5, "paxoskv-durable-set", "redis-durable-set",
		"durable SET, 50 clients: values/s / Redis with fsync, WAIT 1")

	keys := fmt.Sprint(o.Keys, " keys")
	atMost(1, ratio("paxoskv-keys", "redis-wait-keys", figure("write_s")),
		keys+": time to write / Redis with WAIT 1")
	atMost(250, spread("paxoskv-keys", "memory_mb"), keys+": MB of the largest replica")
	atMost(3, spread("paxoskv-restart", "first_get_s"), keys+": seconds to restart a replica")
	atMost(storeBack, spread("paxoskv-delete", "kept_percent"), fmt.Sprintf(
		"%s deleted: %% of their memory kept, within %.3g s", keys,
		o.scaled(storeShrinks).Seconds()))

	few, many := o.checkpointKeys()
	wait := func(keys int) string { return fmt.Sprint("paxoskv-checkpoints-", keys) }
	for _, keys := range []int{few, many} {
		atMost(50, spread(wait(keys), "wait_ms"), fmt.Sprintf("%d keys, %d SET/s, checkpoints "+
			"%.0f: longest wait, ms", keys, storeRate, spread(wait(keys), "checkpoints").Min))
	}
	atMost(1, ratio(wait(many), wait(few), figure("wait_ms")),
		fmt.Sprintf("longest wait with %d keys / with %d", many, few))

	large := fmt.Sprintf("SET of %.3g MB", float64(o.largeSize())/(1<<20))
	atMost(3, ratio("paxoskv-large", "redis-wait-large", figure("set_ms")),
		large+": time / Redis with WAIT 1")
	atMost(50, spread("paxoskv-large", "wait_ms"), large+": longest wait of other clients, ms")
	return slices.DeleteFunc(aims, func(a bench.Aim) bool { return a.Measured.N == 0 })
}

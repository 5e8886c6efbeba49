package scenario

import (
	"fmt"

	"wirepaxos/bench"
)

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

// storeAimList collects the aims whose figures a run has measured.
type storeAimList struct {
	run  *bench.Scenario
	aims []bench.Aim
}

func (l *storeAimList) spread(name, of string) bench.Spread {
	return sound(l.run, name).Over(figure(of))
}

func (l *storeAimList) ratio(own, other string, of func(*bench.Run) float64) bench.Spread {
	return bench.Ratio(sound(l.run, own), sound(l.run, other), of)
}

func (l *storeAimList) add(a bench.Aim) {
	if a.Measured.N > 0 {
		l.aims = append(l.aims, a)
	}
}

func (l *storeAimList) atMost(bound float64, measured bench.Spread, what string) {
	l.add(bench.Aim{What: what, Measured: measured, Bound: bound})
}

func (l *storeAimList) faster(bound float64, own, other, what string) {
	l.add(bench.Aim{What: what, Bound: bound, IsLeast: true,
		Measured: l.ratio(own, other, (*bench.Run).Rate)})
}

// storeAims compares the measurements with the store's targets. A figure whose target is for
// another size becomes a note.
func (o *Options) storeAims(s *bench.Scenario) (aims []bench.Aim, notes []string) {
	atSize := map[bool]*storeAimList{true: {run: s}, false: {run: s}}
	atSize[true].addFixed()
	atSize[o.Keys == boundKeys].addSized(o)
	atSize[o.Keys >= defaultKeys].addSpace(o)
	table := atSize[o.Keys >= defaultKeys].addCommands(o)
	for _, a := range atSize[false].aims {
		notes = append(notes, fmt.Sprintf("%s: %v", a.What, a.Measured))
	}
	return atSize[true].aims, append(notes, table...)
}

// addFixed adds the aims that do not depend on Options.Keys.
func (l *storeAimList) addFixed() {
	l.faster(1.5, "paxoskv-set", "redis-wait-set",
		"SET, 50 clients, 1 a burst: values/s / Redis with WAIT 1")
	l.faster(1.5, "paxoskv-set-16", "redis-wait-set-16",
		"SET, 50 clients, 16 a burst: values/s / Redis with WAIT 1")
	l.atMost(1, l.ratio("paxoskv-set-alone", "redis-wait-set-alone",
		func(r *bench.Run) float64 { return r.LatencyUs.P50 }),
		"SET, 1 client: median latency / Redis with WAIT 1")
	l.faster(0.9, "paxoskv-get-16", "redis-get-16",
		"GET, 50 clients, 16 a burst: values/s / Redis alone")
	l.faster(0.8, "mem-counter", "mem-without",
		"over memory, a machine that counts: values/s / without")
	l.atMost(150, l.spread("paxoskv-kill", "next_set_ms"),
		"leading replica killed with -9: ms to the next SET elsewhere")
	l.atMost(3, l.spread("paxoskv-idle", "cpu_percent"), "three idle replicas: % of a core")
	l.atMost(60, l.spread("paxoskv-idle", "memory_mb"), "largest idle replica: MB")
	l.faster(1.5, "paxoskv-durable-set", "redis-durable-set",
		"durable SET, 50 clients: values/s / Redis with fsync, WAIT 1")
	l.faster(0.9, "paxoskv-durable-get-expiring", "paxoskv-durable-get",
		"GET of keys that expire, 50 clients: values/s / other keys")
	l.faster(0.9, "paxoskv-durable-get-expiring-alone", "paxoskv-durable-get-alone",
		"GET of keys that expire, 1 client: values/s / other keys")
	l.faster(0.9, "paxoskv-durable-get-expiring", "redis-get-expiring",
		"GET of keys that expire, 50 clients: values/s / Redis alone")
	for _, size := range durableSizes {
		took := figure(durableFigure(size))
		l.atMost(2, l.ratio("paxoskv-durable-large", "redis-durable-large", took),
			fmt.Sprintf("durable SET of %d KB: time / Redis with fsync, WAIT 1", size/1000))
	}
	l.atMost(2.5, l.ratio("paxoskv-large", "redis-wait-large", figure("medium_set_ms")),
		"SET of 0.8 MB: time / Redis without a log, WAIT 1")
	l.atMost(1.3, l.ratio("paxoskv-large", "redis-wait-large", figure("get_ms")),
		"GET of 1 MB: time / Redis")
}

// addSized adds the aims for boundKeys.
func (l *storeAimList) addSized(o *Options) {
	keys := fmt.Sprint(o.Keys, " keys")
	l.atMost(1, l.ratio("paxoskv-keys", "redis-wait-keys", figure("write_s")),
		keys+": time to write / Redis with WAIT 1")
	l.atMost(250, l.spread("paxoskv-keys", "memory_mb"), keys+": MB of the largest replica")
	l.atMost(3, l.spread("paxoskv-restart", "first_get_s"), keys+": seconds to restart a replica")
	l.atMost(storeBack, l.spread("paxoskv-delete", "kept_percent"), fmt.Sprintf(
		"%s deleted: %% of their memory kept, within %.3g s", keys,
		o.scaled(storeShrinks).Seconds()))

	few, many := o.twoSizes()
	wait := func(keys int) string { return fmt.Sprint("paxoskv-checkpoints-", keys) }
	for _, keys := range []int{few, many} {
		l.atMost(50, l.spread(wait(keys), "wait_ms"), fmt.Sprintf("%d keys, %d SET/s, checkpoints "+
			"%.0f: longest wait, ms", keys, storeRate, l.spread(wait(keys), "checkpoints").Min))
	}
	l.atMost(1, l.ratio(wait(many), wait(few), figure("wait_ms")),
		fmt.Sprintf("longest wait with %d keys / with %d", many, few))

	large := fmt.Sprintf("SET of %.3g MB", float64(o.largeSize())/(1<<20))
	if o.largeSize() != storeMediumSize { // addFixed has that one
		l.atMost(3, l.ratio("paxoskv-large", "redis-wait-large", figure("set_ms")),
			large+": time / Redis with WAIT 1")
	}
	l.atMost(50, l.spread("paxoskv-large", "wait_ms"), large+": longest wait of other clients, ms")
}

// addSpace adds the aims of the row "space".
func (l *storeAimList) addSpace(o *Options) {
	data := fmt.Sprintf("%g MB of data", float64(o.spaceKeys()*spaceValueSize)/1e6)
	l.atMost(1, l.ratio("paxoskv-durable-space", "redis-space", figure("full_mb")),
		data+": resident memory / Redis")
	l.atMost(1, l.ratio("paxoskv-durable-space", "redis-space", figure("tenth_mb")),
		data+", 90 % deleted: resident memory / Redis")
	l.atMost(emptyDiskMB, l.spread("paxoskv-durable-space", "disk_mb"),
		data+", all deleted: MB on a replica's disk")
}

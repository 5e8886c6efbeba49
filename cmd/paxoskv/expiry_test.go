package main

import (
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/releasetest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
)

// Keys expire in an idle store at each stage of an upgrade from the last release without ticks,
// and none early. The replicas' states stay equal.
func TestLongKeysExpireDuringUpgrade(t *testing.T) {
	tier.Long(t)
	release, p := releasetest.BuildAt(t, "0.6.0", "paxoskv"), newCluster(t, leaderTimeout)
	p.programs = [3]string{release, release, release}
	p.run(0, 1, 2)
	p.awaitLevel(paxos.Level{Library: 5, Application: 7})
	insist(t, p.address(0), "SET lasting x EX 100000")
	const ttl = 2500 * time.Millisecond // of the last key
	expire := func(meanwhile func()) {
		began := time.Now()
		insist(t, p.address(0),
			`EVAL "for i=1,2500 do redis.call('set',i,i,'px',i) end return 1" 0`)
		meanwhile()
		for i := range p.replicas {
			await(t, "the keys expire", func() bool { // INFO writes nothing to the log
				return strings.Contains(ask(p.address(i), "INFO keyspace"), "db0:keys=1,")
			})
			if took := time.Since(began); took < ttl {
				t.Errorf("a TTL of %v has ended after %v", ttl, took)
			}
		}
		await(t, "the states are compared", func() bool {
			return command("admin", "verify", p.control(0)).Run() == nil
		})
		for i, r := range p.replicas {
			if strings.Contains(r.Said(), "differs") {
				t.Fatalf("replica %d says %s", i+1, r.Said())
			}
		}
	}
	for i := range p.replicas {
		expire(func() {
			p.stop(i)
			p.programs[i] = ""
			p.run(i)
		})
	}
	p.awaitLevel(level)
	expire(func() { p.restart(0, 1, 2) })
}

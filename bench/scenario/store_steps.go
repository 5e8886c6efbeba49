package scenario

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	storeKills = 3 // in each round
	storeIdle  = 2 * time.Second

	// Memory counts as released when at most storeBack percent of the keys' memory remains. The
	// timeout for that is storeShrinks.
	storeBack, storeShrinks = 20, time.Minute

	// With 2 million keys a replica writes a checkpoint per 90 MB of its log of delivered values.
	// At storeRate commands a second, storeSteady is enough for two checkpoints.
	storeRate, storeSteady = 20_000, 90 * time.Second

	storeLargeSize, storeLargeTimes = 16 << 20, 3
	storeBesideRate                 = 1000 // commands a second of the other clients
)

// storeTrial is a running system during one storeTurn.
type storeTrial struct {
	*runner
	ctx     context.Context
	system  *storeSystem
	servers *storeServers
	round   int
	figures storeFigures

	// Bytes of the largest replica before and after manyKeys.
	empty, full float64
}

// note records a figure and prints it. format has one verb.
func (t *storeTrial) note(name string, value float64, format string) {
	name = t.system.name + " " + name
	t.figures[name] = append(t.figures[name], storeFigure{t.round, value})
	t.tell(fmt.Sprintf("store %d %s", t.round, name), format, value)
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}

// each runs the command of a load on the keys below a number.
func (t *storeTrial) each(l *storeLoad, keys int) error {
	return l.eachKey(t.ctx, t.servers.addresses[0], t.system.copies, keys)
}

// idle measures the replicas without load.
func (t *storeTrial) idle() error {
	before, _, err := t.servers.usage()
	if err != nil {
		return err
	}
	begun := time.Now()
	if err := pause(t.ctx, storeIdle); err != nil {
		return err
	}
	after, resident, err := t.servers.usage()
	if err == nil {
		t.note("idle cpu", 100*(after-before)/time.Since(begun).Seconds(), "%.1f %% of a core")
		t.note("idle memory", resident/1e6, "%.0f MB")
	}
	return err
}

func (t *storeTrial) kills() error {
	for range storeKills {
		took, err := t.servers.killLeader(t.ctx)
		if err != nil {
			return err
		}
		t.note("kill", milliseconds(took), "leader killed: next SET after %.0f ms")
	}
	return nil
}

// manyKeys writes the keys, and measures time and memory.
func (t *storeTrial) manyKeys() (err error) {
	_, t.empty, err = t.servers.usage()
	if err != nil {
		return err
	}
	begun := time.Now()
	if err := t.each(&storeSetMany, t.Keys); err != nil {
		return err
	}
	took := time.Since(begun)
	_, t.full, err = t.servers.usage()
	if err == nil && t.hasRow("keys") {
		t.note("write", took.Seconds(), "all keys in %.2f s")
		t.note("memory", t.full/1e6, "%.0f MB")
	}
	return err
}

// restart kills a replica that does not lead, and measures the time until it has the last key.
func (t *storeTrial) restart() error {
	s := t.servers
	leads, err := s.leader(t.ctx)
	if err != nil {
		return err
	}
	at := (leads + 1) % len(s.addresses)
	pid, err := s.pid(at)
	if err != nil {
		return err
	}
	killed := time.Now()
	if err := kill(at, pid); err != nil {
		return err
	}
	err = s.await(t.ctx, "the restart of a replica", func() error {
		if now, err := s.pid(at); err != nil || now == pid {
			return cmp.Or(err, fmt.Errorf("replica %d has no new process", at+1))
		}
		value, err := askStore(s.addresses[at], "get", storeKey(t.Keys-1))
		if err == nil && value != storeValue {
			err = fmt.Errorf("replica %d has lost %s", at+1, storeKey(t.Keys-1))
		}
		return err
	})
	if err == nil {
		t.note("restart", time.Since(killed).Seconds(), "first GET after %.2f s")
	}
	return err
}

// deleteKeys deletes the keys and waits, with a timeout, until their memory is released.
func (t *storeTrial) deleteKeys() error {
	if t.full == 0 {
		if err := t.manyKeys(); err != nil {
			return err
		}
	}
	if err := t.each(&storeDelete, t.Keys); err != nil {
		return err
	}
	for begun := time.Now(); ; {
		_, resident, err := t.servers.usage()
		if err != nil {
			return err
		}
		kept, took := 100*max(resident-t.empty, 0)/max(t.full-t.empty, 1), time.Since(begun)
		if kept <= storeBack || took >= t.scaled(storeShrinks) {
			t.note("kept", kept, fmt.Sprintf("%%.0f %%%% after %.1f s: %.0f MB, full %.0f, empty %.0f",
				took.Seconds(), resident/1e6, t.full/1e6, t.empty/1e6))
			return nil
		}
		if err := pause(t.ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
}

// checkpoints measures the longest wait under a steady load, and counts the checkpoints meanwhile.
func (t *storeTrial) checkpoints(keys int) error {
	if err := t.each(&storeSetMany, keys); err != nil {
		return err
	}
	written := 0
	longest, err := longestWait(t.ctx, t.servers.addresses[0], keys, storeRate,
		func(ctx context.Context) (err error) {
			count, end := t.servers.countCheckpoints(), time.Now().Add(t.scaled(storeSteady))
			for ; err == nil && time.Now().Before(end); written = count() {
				err = pause(ctx, 100*time.Millisecond)
			}
			return err
		})
	if err == nil {
		t.note(fmt.Sprint("checkpoints ", keys), float64(written), "%.0f or more on each replica")
		t.note(fmt.Sprint("wait ", keys), milliseconds(longest), "at most %.1f ms")
	}
	return err
}

// largeValues measures the median time of a large SET, and the longest wait of others meanwhile.
func (t *storeTrial) largeValues() error {
	address, value := t.servers.addresses[0], strings.Repeat("v", t.largeSize())
	var times []time.Duration
	longest, err := longestWait(t.ctx, address, storeKeys, storeBesideRate,
		func(ctx context.Context) error {
			return eachClient(ctx, address, 1, func(_ int, c *storeClient) error {
				for range storeLargeTimes {
					c.add("set", "large", value)
					begun := time.Now()
					if err := c.timedExchange(1, t.system.copies); err != nil {
						return err
					}
					times = append(times, time.Since(begun))
					// Give the replica outside the quorum time to receive the value.
					if err := pause(ctx, time.Since(begun)); err != nil {
						return err
					}
				}
				return nil
			})
		})
	if err == nil {
		slices.Sort(times)
		t.note("large", milliseconds(times[len(times)/2]), "SET in %.1f ms")
		t.note("beside large", milliseconds(longest), "others wait at most %.1f ms")
	}
	return err
}

// countCheckpoints returns a function that must be polled often. The function returns a lower bound
// on the checkpoints that each paxoskv replica has finished since countCheckpoints was called.
func (s *storeServers) countCheckpoints() func() int {
	last, counts := make([]time.Time, len(s.addresses)), make([]int, len(s.addresses))
	for i := range last {
		last[i] = s.checkpointTime(i)
	}
	return func() int {
		for i := range last {
			if now := s.checkpointTime(i); now.After(last[i]) {
				last[i] = now
				counts[i]++
			}
		}
		return slices.Min(counts)
	}
}

package server

import (
	"bytes"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// At any level an idle store removes its expired keys, but not during CLIENT PAUSE.
func TestPauseHoldsExpiry(t *testing.T) {
	t.Parallel()
	for _, rise := range []uint64{0, math.MaxUint64} {
		all := startRising(t, rise, nil)
		s := all.servers[0]
		state := func() (keys int, position uint64) {
			s.replica.Peek(func() {
				keys, _ = s.Store.Keys(0)
				position = all.applied.Load()
			})
			return keys, position
		}
		for _, s := range all.servers {
			s.setPause(&pause{until: time.Now().Add(time.Hour), over: make(chan struct{})})
		}
		all.await(func() bool { // again if a control message has expired the key
			set := store.Request{Protocol: 2,
				Commands: [][][]byte{bytes.Fields([]byte("SET a 1 PX 1"))}}
			_, before := state()
			_, err := s.write(&set)
			time.Sleep(3 * expiryInterval)
			keys, after := state()
			if err == nil && keys == 0 && after == before+1 {
				t.Fatal("the key has expired during the pause")
			}
			return keys == 1
		})
		for _, s := range all.servers {
			s.setPause(nil)
		}
		all.await(func() bool {
			keys, _ := state()
			return keys == 0
		})
	}
}

// Reads of a key that is far from its end write nothing, on the event loop and outside it.
func TestReadsOfLastingKeysSkipTheLog(t *testing.T) {
	t.Parallel()
	all := startRising(t, 0, nil)
	all.dial(0).expect("SET session v EX 100000 => +OK")
	for i, c := range []*client{all.loopClient(1), all.dial(2)} {
		script := "GET session => $1 v \n DBSIZE => :1 \n TTL session => :…"
		if i == 1 {
			script += "\n KEYS * => *1 $7 session"
		}
		all.await(func() bool { // again after a control message, or a slow entry before the TTL
			before := all.applied.Load()
			for range 5 {
				c.expect(script)
			}
			return all.applied.Load() == before
		})
	}
}

// PTTL outside the log is judged by PTTL in the entries before and after it. It never shows more
// than the earlier one, and at most 50 ms less than the later one.
func TestTTLOfARead(t *testing.T) {
	const idle, maxErrorMs = 20 * time.Millisecond, 50 + 2 // with the rounding
	all := startRising(t, 0, nil)
	writer := all.dial(0)
	writer.expect("SET k 1 EX 100000 => +OK")
	left := func(c *client, line string) int64 {
		n, err := strconv.ParseInt(strings.TrimPrefix(c.do(line), ":"), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	const logged = `EVAL "return redis.call('PTTL', 'k')" 0`
	for i := range all.servers {
		c := all.dial(i)
		// A busy machine may loosen the bound, or stop the clock. So one good round is enough.
		all.await(func() bool {
			before := left(c, logged)
			time.Sleep(idle)
			position := all.applied.Load()
			read := left(c, "PTTL k")
			isLocal := all.applied.Load() == position
			after := left(writer, logged)
			if read > before {
				t.Fatalf("replica %d shows %d ms after an entry has shown %d", i, read, before)
			}
			hasFallen := read <= before-idle.Milliseconds()+1
			return isLocal && hasFallen && read >= after-maxErrorMs
		})
	}
}

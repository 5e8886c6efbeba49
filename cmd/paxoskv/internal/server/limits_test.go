package server

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"wirepaxos/internal/stalltest"
)

// withLimits starts all servers with settings, given as names and values.
func withLimits(t *testing.T, pairs ...string) func(*Config) {
	var o Options
	for ; len(pairs) > 0; pairs = pairs[2:] {
		if err := o.Set(pairs[0], pairs[1]); err != nil {
			t.Fatal(err)
		}
	}
	return func(c *Config) { c.firstLimits = o.limits }
}

// logLines is the log of the first server.
type logLines struct {
	mu    sync.Mutex
	lines []string
}

func (l *logLines) attach(c *Config) {
	if c.Node != 1 {
		return
	}
	c.info = func(line string) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.lines = append(l.lines, line)
	}
	c.Warn = func(format string, args ...any) { c.info(fmt.Sprintf(format, args...)) }
}

// count returns the number of lines that have all parts.
func (l *logLines) count(parts ...string) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
lines:
	for _, line := range l.lines {
		for _, part := range parts {
			if !strings.Contains(line, part) {
				continue lines
			}
		}
		n++
	}
	return n
}

func (l *logLines) await(t *testing.T, parts ...string) {
	t.Helper()
	stalltest.Await(t, fmt.Sprintf("one line has %q", parts),
		func() bool { return l.count(parts...) == 1 })
}

// The errors are those of Redis 7.0.15.
func TestLimitSettings(t *testing.T) {
	all := startRising(t, 0, withLimits(t, "timeout", "5m", "maxclients", "70"))
	const failed = "-ERR CONFIG SET failed (possibly related to argument "
	all.dial(0).expect(`
		CONFIG GET timeout maxclients => *4 $10 maxclients $2 70 $7 timeout $3 300
		CONFIG SET timeout 7 MAXCLIENTS 50 => +OK
		CONFIG SET timeout 8 maxclients 0 => ` + failed +
		`'maxclients') - argument must be between 1 and 4294967295 inclusive
		CONFIG SET timeout 8 maxmemory lots => ` + failed +
		`'maxmemory') - argument must be a memory value
		CONFIG SET timeout 1.5s => ` + failed +
		`'timeout') - argument couldn't be parsed into an integer
		CONFIG SET maxclients 4000000000 => ` + failed +
		`'maxclients') - The operating system is not able…
		CONFIG GET timeout maxclients => *4 $10 maxclients $2 50 $7 timeout $1 7
		CONFIG SET client-query-buffer-limit 1k => ` + failed +
		`'client-query-buffer-limit') - argument must be between 1048576 and…
		CONFIG SET client-output-buffer-limit "normal 1 2" => ` + failed +
		`'client-output-buffer-limit') - Wrong number…
		CONFIG SET client-output-buffer-limit "some 1 2 3" => ` + failed +
		`'client-output-buffer-limit') - Invalid client class…
		CONFIG SET client-output-buffer-limit "normal 1 x 3" => ` + failed +
		`'client-output-buffer-limit') - Error in hard…
		CONFIG SET client-output-buffer-limit "Normal 1mb 2k 3 replica 4 5 6" => +OK
		CONFIG GET client-output* => *2 $26 client-output-buffer-limit $53 ` +
		`normal 1048576 2000 3 slave 4 5 6 pubsub 33554432 0 0
		CONFIG SET maxmemory-clients 3mb => +OK
		CONFIG GET maxmemory-clients => *2 $17 maxmemory-clients $7 3145728
		CONFIG SET maxmemory-clients 10% maxmemory 50m => +OK
		CONFIG GET maxmemory-clients => *2 $17 maxmemory-clients $3 10%
	`)
	if got := all.dial(0).info(); got["maxmemory_clients"] != 5e6 || got["maxclients"] != 50 {
		t.Errorf("INFO has %v", got)
	}
	all.dial(1).expect("CONFIG GET timeout => *2 $7 timeout $3 300")
}

func TestDefaultLimitFitsMemory(t *testing.T) {
	defer func(own func() (uint64, error)) { cgroupMemory = own }(cgroupMemory)
	cgroupMemory = func() (uint64, error) { return 0, errors.New("no limit") }
	machine := New(Config{}).buffers.limit.Load()
	cgroupMemory = func() (uint64, error) { return 100 << 20, nil }
	if got := New(Config{}).buffers.limit.Load(); got != 20<<20 || machine <= got {
		t.Errorf("the limit is %d in a cgroup of 100 MB, and %d without one", got, machine)
	}
}

package server

import (
	"math"
	"sync/atomic"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"golang.org/x/sys/unix"
)

// A replica's memory has three parts. The data may take a third: that is the default of maxmemory.
// The account has a fifth, for everything else that clients make the replica hold. The rest is for
// the rings, a checkpoint, and the one command that runs: see store.MemoryBudget.
const (
	dataShare    = 3
	accountShare = 5
)

// account is the memory that clients make this replica hold, besides the data. Its limit is
// maxmemory-clients. Whatever can wait is admitted only while it fits (admission.go). Above the
// limit the largest clients are closed (buffers.go).
//
// A connection changes a count only when one of its buffers changes size, so ordinary commands do
// not touch them.
type account struct {
	input       atomic.Int64 // see clientInfo.held
	output      atomic.Int64 // in all outboxes; a message for several clients counts once
	tracked     atomic.Int64 // the tracker's table
	connections atomic.Int64 // of clients: see connectionSize
	replicated  atomic.Int64 // the store's subscriptions and blocked commands, of all replicas

	limit         atomic.Int64 // in force; 0: none
	setLimit      atomic.Int64 // by the settings: see fit
	affordable    atomic.Int64 // see afford; 0: unknown
	processMemory atomic.Int64 // see Server.readMemory
	maxMemory     atomic.Int64 // the store's limit, as last seen
}

// total returns the bytes that are charged. Closing this replica's largest clients may free none of
// the common ones, so those leave the clients a quarter of the limit.
func (a *account) total() int64 {
	common := a.tracked.Load() + a.replicated.Load() + a.connections.Load()*connectionSize
	return a.input.Load() + a.output.Load() + min(common, a.share(4)*3)
}

func (a *account) isOver() bool {
	limit := a.limit.Load()
	return limit > 0 && a.total() > limit
}

// afford takes a measurement of the memory that the process has to spare, which may be negative. So
// the account also pays for what it cannot count: rings that fill while a replica lags, a
// checkpoint, and the long commands in the log.
func (a *account) afford(spare int64) { a.affordable.Store(max(a.total()+spare, 1)) }

// fit sets the limit. One that follows the process's memory may fall to a quarter.
func (a *account) fit(limit int64, followsMemory bool) {
	a.setLimit.Store(limit)
	if affordable := a.affordable.Load(); followsMemory && affordable > 0 {
		limit = min(limit, max(affordable, limit/4))
	}
	a.limit.Store(limit)
}

// isTight reports whether buffers should grow only if they must.
func (a *account) isTight() bool { return a.total() > a.share(2) }

// connectionSize is the memory of an idle connection: a goroutine's stack, its input and its state.
const connectionSize = 14 << 10

// maxConnections returns how many connections the process has memory for.
func (a *account) maxConnections() int {
	return int(a.processMemory.Load() / accountShare / 2 / connectionSize)
}

// share returns a fraction of the limit.
func (a *account) share(divisor int64) int64 {
	if limit := a.limit.Load(); limit > 0 {
		return limit / divisor
	}
	return math.MaxInt64 / divisor
}

// clusterSize returns the maxmemory by which memory is sized that all replicas have to spend.
func (a *account) clusterSize() uint64 {
	if maxMemory := a.maxMemory.Load(); maxMemory > 0 {
		return uint64(maxMemory)
	}
	return uint64(a.processMemory.Load() / dataShare)
}

// These functions return the shares of the account.

func (a *account) forLongCommands() int64 { return a.share(3) }
func (a *account) forLongReplies() int64  { return a.share(4) }
func (a *account) forTracking() int64     { return min(a.share(4), maxTracked) }

// forLog returns how many bytes of long requests may be on their way through the log. Every replica
// holds those of all replicas.
func (a *account) forLog() int64 {
	const fewest, enough = 2 << 20, 16 << 20 // to keep the log busy
	return int64(min(max(a.clusterSize()/32, fewest), enough))
}

// cgroupMemory returns the memory limit of the process's cgroup, or an error if it has none.
var cgroupMemory = memlimit.FromCgroup

// ProcessMemory returns the memory of the machine, or the cgroup's limit if that is lower.
func ProcessMemory() int64 {
	var machine unix.Sysinfo_t
	_ = unix.Sysinfo(&machine) // it fails only for a wrong address
	bytes := uint64(machine.Totalram) * uint64(machine.Unit)
	if limit, err := cgroupMemory(); err == nil {
		bytes = min(bytes, limit)
	}
	return int64(min(bytes, math.MaxInt64))
}

// readMemory notes this replica's part of ProcessMemory. A container can be resized.
func (s *Server) readMemory() {
	s.buffers.processMemory.Store(ProcessMemory() / int64(max(s.Sharers, 1)))
}

// chargeReplicated runs under the store's lock after each log entry.
func (s *Server) chargeReplicated() {
	subscriptions, blocked := s.Store.ClientBytes()
	storeChange(&s.buffers.replicated, subscriptions+blocked)
	storeChange(&s.registry.storedBytes, subscriptions)
}

// storeChange spares most log entries an atomic store.
func storeChange(count *atomic.Int64, bytes int) {
	if count.Load() != int64(bytes) {
		count.Store(int64(bytes))
	}
}

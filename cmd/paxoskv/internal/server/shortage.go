package server

import (
	"runtime"
	"time"

	"wirepaxos/cmd/paxoskv/internal/garbage"
	"wirepaxos/cmd/paxoskv/internal/store"
)

// Gauge measures the memory of the process against the limit at which it would be killed.
type Gauge interface {
	// Spare gets, after each collection, by how much the memory that the process needs may grow.
	Spare() <-chan int64
	// Lacks returns by how much an allocation would endanger the process. It follows a collection.
	Lacks(bytes int) int64
}

// largeMemory implements replica.Memory.
type largeMemory struct{ pacer garbage.Pacer }

func (m *largeMemory) Allocating(bytes int) { m.pacer.Allocate(bytes) }

// Recycle keeps the replicas that do not answer a command as fast as the one that does. Otherwise
// they would fall behind its clients without bound.
func (*largeMemory) Recycle(result []byte) {
	r := store.ResultOf(result)
	r.Recycle()
}

// spare returns the channel of the Gauge, or nil.
func (s *Server) spare() <-chan int64 {
	if s.Gauge == nil {
		return nil
	}
	return s.Gauge.Spare()
}

const (
	// handOverTime lets the connections charge the replies that earlier log entries have left them,
	// and lets closed ones drop their memory.
	handOverTime = 10 * time.Millisecond
	// An allocation waits for minReliefs rounds, and for more while each frees minRelief bytes.
	minReliefs, minRelief = 3, 1 << 20
	// smallClient is the memory up to which a shortage closes no client.
	smallClient = maxBurst / 4
)

// relieve makes room for an allocation that cannot fail, such as one of a log entry. It lowers the
// account's limit until the next measurement, and closes large clients even below that.
func (s *Server) relieve(bytes int) {
	if s.Gauge == nil {
		return
	}
	b := &s.buffers
	lacks, freed := s.Gauge.Lacks(bytes), int64(0)
	for round := 0; lacks > 0 && (round < minReliefs || freed >= minRelief); round++ {
		b.afford(-b.total())
		s.fitBuffers()
		time.Sleep(handOverTime)
		b.changing.Lock()
		s.closeLargest(b.total()-lacks, smallClient)
		b.changing.Unlock()
		time.Sleep(handOverTime)
		runtime.GC()
		before := lacks
		lacks = s.Gauge.Lacks(bytes)
		freed = before - lacks
	}
}

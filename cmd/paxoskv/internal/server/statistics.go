package server

import (
	"sync/atomic"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// statistics are this replica's INFO counters, since startup or CONFIG RESETSTAT.
type statistics struct {
	connections, commands, refused atomic.Int64
	received, sent                 atomic.Int64                 // bytes of client traffic
	rate                           atomic.Int64                 // commands in the last second
	peak                           atomic.Int64                 // the highest memory usage sampled
	evicted                        [overOutput + 1]atomic.Int64 // clients, by reason
}

// sample updates rate each second, until the server ends.
func (s *Server) sample() {
	for s.ended.Err() == nil {
		began, before := time.Now(), s.stats.commands.Load()
		s.sleep(time.Second)
		n := max(s.stats.commands.Load()-before, 0)
		s.stats.rate.Store(int64(float64(n) / time.Since(began).Seconds()))
	}
}

// memory returns the store's memory usage and its limit, and updates the peak.
func (s *Server) memory() (bytes int, maxBytes uint64) {
	s.replica.Peek(func() {
		settings := s.Store.Settings()
		bytes, maxBytes = s.Store.Bytes(), settings.MaxMemory(s.defaultMaxMemory())
		s.stats.peak.Store(max(s.stats.peak.Load(), int64(bytes)))
		s.buffers.maxMemory.Store(int64(maxBytes))
	})
	return bytes, maxBytes
}

func resetStatistics(c *conn, _ [][]byte) error {
	for _, n := range []*atomic.Int64{&c.stats.connections, &c.stats.commands, &c.stats.refused,
		&c.stats.received, &c.stats.sent, &c.stats.peak, &c.stats.evicted[overTotal],
		&c.stats.evicted[overQuery], &c.stats.evicted[overOutput]} {
		n.Store(0)
	}
	c.server.replica.Peek(func() { c.server.Store.Counts = store.Counts{} })
	return c.replyOK()
}

// lastSave returns the Unix time up to which all acknowledged writes are durable. Without a WAL it
// is the start time, as in a Redis that never saves.
func (s *Server) lastSave() int64 {
	if s.Durable {
		return time.Now().Unix()
	}
	return s.started.Unix()
}

package server

import (
	"sync/atomic"
	"time"

	"wirepaxos/cmd/paxoskv/store"
)

// statistics are what INFO tells of this replica, since its start or CONFIG RESETSTAT.
type statistics struct {
	connections, commands, refused atomic.Int64
	received, sent                 atomic.Int64 // bytes, of clients
	rate                           atomic.Int64 // commands a second, lately
	peak                           atomic.Int64 // the most bytes of keys that were seen
}

// sample updates rate and peak each second, until the server ends.
func (s *Server) sample() {
	for s.ended.Err() == nil {
		began, before := time.Now(), s.commands.Load()
		s.sleep(time.Second)
		s.rate.Store(int64(float64(max(s.commands.Load()-before, 0)) / time.Since(began).Seconds()))
		s.memory()
	}
}

// memory returns how many bytes the keys take, and their limit. It notes the peak.
func (s *Server) memory() (bytes int, most uint64) {
	s.replica.Peek(func() {
		settings := s.Store.Settings()
		bytes, most = s.Store.Bytes(), settings.MaxMemory(s.MaxMemory)
		s.peak.Store(max(s.peak.Load(), int64(bytes)))
	})
	return bytes, most
}

func resetStatistics(c *conn, _ [][]byte) error {
	for _, n := range []*atomic.Int64{&c.connections, &c.commands, &c.refused, &c.received, &c.sent,
		&c.peak} {
		n.Store(0)
	}
	c.replica.Peek(func() { c.Store.Counts = store.Counts{} })
	return c.replyOK()
}

// lastSave returns up to when all answered writes are on disks, in seconds since 1970. Without
// disks it is the start, as in a Redis that never saves.
func (s *Server) lastSave() int64 {
	if s.Durable {
		return time.Now().Unix()
	}
	return s.started.Unix()
}

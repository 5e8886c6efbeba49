package server

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/paxos/control"
)

// AutoMemory is the value of Config.MaxMemory that stands for a third of the memory of the smallest
// replica. All replicas hold the same data, and one that is down will have to when it returns.
const AutoMemory = math.MaxUint64

// sizes has the maxmemory that holds unless CONFIG SET has overridden it.
type sizes struct {
	fitting  sync.Mutex
	bytes    atomic.Uint64
	smallest atomic.Uint32 // the node that bytes follows from, with AutoMemory
	wake     chan struct{} // of postSize
}

// defaultMaxMemory returns the value of Request.MaxMemory.
func (s *Server) defaultMaxMemory() uint64 { return s.sizes.bytes.Load() }

// ownMaxMemory returns the maxmemory that suits this replica.
func (s *Server) ownMaxMemory() uint64 {
	if s.MaxMemory != AutoMemory {
		return s.MaxMemory
	}
	return max(uint64(s.buffers.processMemory.Load()/dataShare)>>20, 1) << 20
}

// postedSizes returns the maxmemory that suits each replica, by the board.
func (s *Server) postedSizes() map[uint16]uint64 {
	all := map[uint16]uint64{}
	for name, value := range s.board.values() {
		if node, found := strings.CutPrefix(name, memoryPost); found {
			all[uint16(number([]byte(node)))] = number([]byte(value))
		}
	}
	return all
}

// fitMaxMemory follows a change of the board or of this replica's memory.
func (s *Server) fitMaxMemory() {
	s.sizes.fitting.Lock()
	defer s.sizes.fitting.Unlock()
	bytes, smallest := s.ownMaxMemory(), s.Node
	for node, posted := range s.postedSizes() {
		if s.MaxMemory == AutoMemory && node != s.Node && posted < bytes {
			bytes, smallest = posted, node
		}
	}
	s.sizes.bytes.Store(bytes)
	s.sizes.smallest.Store(uint32(smallest))
}

// nameMaxMemory says where the maxmemory in force comes from.
func (s *Server) nameMaxMemory(inForce uint64) string {
	switch {
	case inForce != s.defaultMaxMemory():
		return "the maxmemory of CONFIG SET"
	case s.MaxMemory == AutoMemory:
		return fmt.Sprintf("--max-memory, which follows the memory of replica %d,",
			s.sizes.smallest.Load())
	}
	return "--max-memory"
}

// postSize keeps this replica's size on the board, and removes those of former members, until the
// server ends.
func (s *Server) postSize() {
	for {
		select {
		case <-s.sizes.wake:
		case <-time.After(clientsInterval):
		case <-s.ended.Done():
			return
		}
		s.memory()
		if s.level.Load() < feature.Board || s.quorum.lost() != nil {
			continue
		}
		// After a failure the next round tries again.
		if own := s.ownMaxMemory(); s.postedSizes()[s.Node] != own {
			_ = s.postSizeOf(s.Node, own)
		}
		if node := uint16(s.sizes.smallest.Load()); s.isRemoved(node) {
			_ = s.postSizeOf(node, 0)
		}
	}
}

// postSizeOf sets the size of a replica. 0 removes it.
func (s *Server) postSizeOf(node uint16, bytes uint64) error {
	value := ""
	if bytes > 0 {
		value = strconv.FormatUint(bytes, 10)
	}
	return s.post(fmt.Sprint(memoryPost, node), value)
}

// isRemoved reports whether a node is no member any more.
func (s *Server) isRemoved(node uint16) bool {
	if node == s.Node || s.sentinel.IsUp(node) {
		return false
	}
	status, err := s.replica.Status()
	return err == nil && status.Health != nil && !slices.ContainsFunc(status.Health.Members,
		func(m control.MemberHealth) bool { return uint16(m.ID) == node })
}

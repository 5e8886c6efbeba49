package server

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/wait"
)

// The names on the store's board, and their values. A replica that was cut off, has restarted or
// has installed a snapshot reads them before it answers a client.
const (
	pausePost  = "pause"   // END DURATION ONLYWRITES of the last CLIENT PAUSE or UNPAUSE
	killPost   = "kill:"   // and a node: its latest commands CLIENT KILL
	memoryPost = "memory:" // and a node: the maxmemory that suits that replica
)

// board is this replica's view of the store's board.
type board struct {
	now atomic.Pointer[store.Board]
	// edition is that of the pause in force. Read it before the pause.
	edition atomic.Uint64
	// obeying orders the calls of obeyPause.
	obeying sync.Mutex
	pause   string     // the value that is in force
	killing sync.Mutex // held by postKill
}

func (b *board) values() store.Board {
	if now := b.now.Load(); now != nil {
		return *now
	}
	return nil
}

// post sets a value on the board. Below feature.Board it has no effect.
func (s *Server) post(name, value string) error {
	return s.submitControl(store.Post(name, value))
}

// posted is Store.Posted.
func (s *Server) posted(now store.Board, isRestored bool) {
	before := s.board.values()
	s.board.now.Store(&now)
	s.fitMaxMemory()
	wait.Wake(s.sizes.wake)
	if !wait.Poll(s.serving) { // the replica replays its log, and Serve catches up
		return
	}
	s.obeyPause(isRestored || s.quorum.lost() != nil)
	if isRestored && s.quorum.caughtUp.Load() {
		for _, args := range missedKills(before, now) {
			select {
			case s.others.asked <- request{asker: s.Node, args: args}:
			default:
			}
		}
	}
}

// obeyPause puts the board's pause in force, if it is new. Only a replica that learns of it late
// depends on the wall clocks for its end.
func (s *Server) obeyPause(isLate bool) {
	b := &s.board
	b.obeying.Lock()
	defer b.obeying.Unlock()
	values := b.values()
	defer b.edition.Store(values.Edition())
	value := values[pausePost]
	if value == b.pause {
		return
	}
	b.pause = value
	var end, duration int64
	var onlyWrites bool
	_, _ = fmt.Sscan(value, &end, &duration, &onlyWrites) // without them there is no pause
	now := time.Now()
	left := time.Duration(duration)
	if isLate {
		left = min(left, time.Duration(end)-s.wallTime(now))
	}
	s.setPause(&pause{until: now.Add(left), onlyWrites: onlyWrites, over: make(chan struct{})})
}

// knownEdition returns the value of Request.Edition. So a write that is on its way when a pause
// begins, as from a replica that lags, comes back and waits.
func (s *Server) knownEdition() uint64 {
	if s.level.Load() < feature.Board {
		return 0
	}
	return s.board.edition.Load()
}

// postPause makes all replicas follow the pause that this one has just begun or lifted.
func (s *Server) postPause() error {
	now := time.Now()
	p := s.pause.Load()
	if p == nil {
		p = &pause{until: now}
	}
	left := p.until.Sub(now)
	value := fmt.Sprint(int64(s.wallTime(now)+left), int64(left), p.onlyWrites)
	if s.submitControl(store.PostFence(pausePost, value)) != nil {
		return errLocalPause
	}
	return nil
}

var errLocalPause = redisError("ERR this replica obeys, but it cannot write to the log, so the " +
	"others may obey late or never: repeat the command when the replica serves again")

// postFor puts on the board what must reach every replica of a cluster-wide command. It returns the
// query for those that are live.
func (s *Server) postFor(name string, args [][]byte) (query [][]byte, err error) {
	if s.level.Load() < feature.Board {
		return args, nil
	}
	switch name {
	case "client|pause", "client|unpause":
		return [][]byte{[]byte(echoQuery)}, s.postPause() // an answer proves that a replica obeys
	case "client|kill":
		s.postKill(args)
	}
	return args, nil
}

package server

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// A CLIENT KILL reaches the replicas as a query, which a snapshot may skip. So each replica also
// keeps its latest ones on the board, under killPost and its node.

const (
	keptKills    = 16
	maxKillBytes = 1 << 10 // a longer command is kept as killAll
)

// kill is one CLIENT KILL.
type kill struct {
	At   int64 // tells it from an equal command
	Args [][]byte
}

var killAll = [][]byte{[]byte("client"), []byte("kill"), []byte("skipme"), []byte("no")}

func killsIn(value string) (all []kill) {
	_ = json.Unmarshal([]byte(value), &all) // there are none at first
	return all
}

// postKill adds a command to those on the board. Its reply says how many clients it has reached, so
// a failure is no error.
func (s *Server) postKill(args [][]byte) {
	s.board.killing.Lock()
	defer s.board.killing.Unlock()
	if sizeOf(args) > maxKillBytes {
		args = killAll
	}
	name := fmt.Sprint(killPost, s.Node)
	all := append(killsIn(s.board.values()[name]), kill{time.Now().UnixNano(), args})
	value, _ := json.Marshal(all[max(len(all)-keptKills, 0):])
	_ = s.post(name, string(value))
}

// missedKills returns the commands that a later board has beyond an earlier one. If it may have
// dropped some of them, nobody knows whom they have meant, and they are replaced by killAll.
func missedKills(earlier, later store.Board) (missed [][][]byte) {
	for name, value := range later {
		if !strings.HasPrefix(name, killPost) {
			continue
		}
		known := killsIn(earlier[name])
		added := slices.DeleteFunc(killsIn(value), func(k kill) bool {
			return slices.ContainsFunc(known, func(other kill) bool { return other.At == k.At })
		})
		if len(added) == keptKills {
			return [][][]byte{killAll}
		}
		for _, k := range added {
			missed = append(missed, k.Args)
		}
	}
	return missed
}

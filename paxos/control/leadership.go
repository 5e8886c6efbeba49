package control

import (
	"slices"
	"sync"
	"time"

	"wirepaxos/internal/printable"
	"wirepaxos/paxos"
)

// ProcessAnswer is what one process answered.
type ProcessAnswer struct {
	Socket string  `json:"socket"`
	Error  string  `json:"error,omitempty"`
	Status *Status `json:"status,omitempty"`
}

// AskProcesses asks all processes concurrently, for a consistent view. There is an answer for each
// group of a process. Control characters in its texts are escaped.
func AskProcesses(sockets []string, group uint16) []ProcessAnswer {
	answers := make([][]ProcessAnswer, len(sockets))
	var asking sync.WaitGroup
	for i, socket := range sockets {
		asking.Go(func() {
			all, err := AskAll[*Status](socket, ForGroup("status", group))
			if err != nil {
				answers[i] = []ProcessAnswer{{Socket: socket, Error: printable.Line(err.Error())}}
				return
			}
			printable.Fields(&all)
			for _, s := range all {
				answers[i] = append(answers[i], ProcessAnswer{Socket: socket, Status: s})
			}
		})
	}
	asking.Wait()
	return slices.Concat(answers...)
}

// Span converts seconds to a duration that is rounded for display.
func Span(s float64) time.Duration {
	d := time.Duration(s * float64(time.Second))
	switch {
	case d >= time.Minute:
		return d.Round(time.Second)
	case d >= time.Second:
		return d.Round(10 * time.Millisecond)
	case d >= time.Millisecond:
		return d.Round(10 * time.Microsecond)
	}
	return d.Round(time.Microsecond)
}

// Handover is the outcome of a leadership transfer.
type Handover struct {
	From   paxos.NodeID `json:"from"`
	To     paxos.NodeID `json:"to"`
	Ballot string       `json:"ballot"` // by which the new leader leads
	TookMs float64      `json:"took_ms"`
}

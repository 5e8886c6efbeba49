package store

import "wirepaxos/cmd/paxoskv/internal/feature"

// A control request is one by which a server changes replicated state other than keys. It has one
// command with one encoded argument, and no reply. The command is in no table, so neither clients
// nor scripts can call it. Below its feature level it is an unknown command.

func controlRequest(name string, argument []byte) *Request {
	return &Request{Protocol: 2, Commands: [][][]byte{{[]byte(name), argument}}}
}

// control applies the current request if it is a control request, and reports whether it is one.
func (s *dataset) control() bool {
	all := s.request.Commands
	if len(all) != 1 || len(all[0]) != 2 {
		return false
	}
	name, d := all[0][0], decoder{data: all[0][1]}
	switch {
	case string(name) == claimCommand && s.level >= feature.Claims:
		s.claim(&d)
	case string(name) == clockCommand && s.level >= feature.CatchUp:
		s.takeReading(&d)
	case string(name) == subscribersCommand && s.level >= feature.Subscribers:
		s.updateSubscribers(&d)
	case string(name) == postCommand && s.level >= feature.Board:
		s.post(&d)
	default:
		return false
	}
	return true
}

package paxos

// The fixed fields of questions that are named by a token, of their answers, and of paths.

func encodeRead(b []byte, m *Message) {
	switch m.Kind {
	case KindRead:
		le.PutUint64(b, m.Token)
	case KindReadMark:
		put2(b, m.Token, uint64(m.High))
	case KindWord:
		put2(b, m.Token, m.Sequence)
		putPair(b[16:], m.Generation, 0)
	}
}

func decodeRead(b []byte, m *Message) bool {
	switch m.Token = le.Uint64(b); m.Kind {
	case KindReadMark:
		m.High = Instance(le.Uint64(b[8:]))
	case KindWord:
		m.Sequence, m.Generation = le.Uint64(b[8:]), le.Uint32(b[16:])
		return le.Uint32(b[20:]) == 0
	}
	return true
}

func encodePath(b []byte, m *Message) {
	if le.PutUint64(b, m.Sequence); m.Kind == KindPiece {
		putPair(b[8:], m.Offset, m.Total)
	}
}

func decodePath(b []byte, m *Message) {
	if m.Sequence = le.Uint64(b); m.Kind == KindPiece {
		m.Offset, m.Total = le.Uint32(b[8:]), le.Uint32(b[12:])
	}
}

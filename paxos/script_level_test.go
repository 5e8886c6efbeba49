package paxos

import (
	"fmt"

	"wirepaxos/paxos/internal/core/wire"
)

// How scripts write levels: testdata/README.md.

// parseLevel parses "1.2": 1 of the library and 2 of the application.
func parseLevel(text string) (l Level, err error) {
	_, err = fmt.Sscanf(text, "%d.%d", &l.Library, &l.Application)
	return l, err
}

func formatLevel(l Level) string { return fmt.Sprintf("%d.%d", l.Library, l.Application) }

// formatLevels writes the levels of a Hi, unless they are 0.
func formatLevels(m *Message) (text string) {
	if m.Token != 0 {
		text += " level=" + formatLevel(wire.LevelOf(m.Token))
	}
	if m.Sequence != 0 {
		text += " in-force=" + formatLevel(wire.LevelOf(m.Sequence))
	}
	return text
}

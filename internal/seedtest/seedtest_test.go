package seedtest

import (
	"fmt"
	"strings"
	"testing"
)

type logged struct {
	testing.TB
	line string
}

func (l *logged) Logf(format string, args ...any) { l.line = fmt.Sprintf(format, args...) }

func TestLoggedSeedRepeats(t *testing.T) {
	t.Setenv(variable, "")
	log := &logged{TB: t}
	first, other := Rand(log).Uint64(), Rand(t).Uint64()
	name, value, _ := strings.Cut(strings.Fields(log.line)[0], "=")
	t.Setenv(name, value)
	if again := Rand(t).Uint64(); again != first || other == first {
		t.Errorf("first %d, then %d, and %d after %q", first, other, again, log.line)
	}
}

package seedtest

import (
	"fmt"
	"strings"
	"testing"
)

type logged struct {
	testing.TB
	name, line string
}

func (l *logged) Name() string { return l.name }

func (l *logged) Logf(format string, args ...any) { l.line = fmt.Sprintf(format, args...) }

func TestLoggedSeedRepeats(t *testing.T) {
	t.Setenv(variable, "")
	a, b := &logged{TB: t, name: "a"}, &logged{TB: t, name: "b"}
	draw := func() [3]uint64 { return [3]uint64{Seed(a), Seed(b), Rand(b).Uint64()} }
	first := draw()
	name, value, _ := strings.Cut(strings.Fields(a.line)[0], "=")
	drawn++ // as in another process
	other := draw()
	t.Setenv(name, value)
	if again := draw(); again != first || other == first || first[0] == first[1] {
		t.Errorf("first %d, then %d, and %d after %q", first, other, again, a.line)
	}
}

//go:build system || long

package scenario

import (
	"bytes"
	"strings"
	"testing"

	"wirepaxos/bench"
)

// The seed alone decides the arguments, and each variable of the file has a value.
func TestCommandLines(t *testing.T) {
	differs := false
	for _, f := range commandFamilies() {
		for _, l := range f.lines {
			var first, again, other storeClient
			commands := l.addTo(&first, 200, 1)
			l.addTo(&again, 200, 1)
			l.addTo(&other, 200, 2)
			empty := bytes.Contains(first.out, []byte("$0\r\n"))
			if commands == 0 || empty || !bytes.Equal(first.out, again.out) {
				t.Errorf("%s %s: %d commands: %.80q", f.name, l.name, commands, first.out)
			}
			differs = differs || !bytes.Equal(first.out, other.out)
		}
	}
	if !differs {
		t.Error("the seed changes nothing")
	}
}

func TestWorstCommandsComeFirst(t *testing.T) {
	point := func(name string, of figures) bench.Point {
		return bench.Point{Name: name, Runs: []bench.Run{{Round: 1, Figures: of}}}
	}
	s := &bench.Scenario{Points: []bench.Point{
		point("paxoskv-alone-strings-10000", figures{"set": 1, "get": 6}),
		point("paxoskv-alone-strings-100000", figures{"set": 30, "get": 60}),
		point("redis-strings-10000", figures{"set": 1, "get": 1}),
		point("redis-strings-100000", figures{"set": 10, "get": 10})}}
	aims, table := (&Options{Keys: defaultKeys, Seed: 7}).storeAims(s)
	if len(aims) != 2 || aims[0].Measured.Median != 6 || aims[1].Measured.Median != 3 ||
		!strings.HasPrefix(aims[1].What, "strings set") {
		t.Errorf("%+v", aims)
	}
	if len(table) != 3 || !strings.Contains(table[0], "--seed 7") ||
		!strings.HasPrefix(table[1], "strings get") {
		t.Errorf("%q", table)
	}
}

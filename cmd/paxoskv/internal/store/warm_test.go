package store

import (
	"fmt"
	"strings"
	"testing"
)

func TestWarmReachesTheKeys(t *testing.T) {
	var table keyTable
	commands := [][][]byte{words("DBSIZE"), words("GET " + strings.Repeat("k", 300))}
	for i := range 2 * maxWarmed {
		commands = append(commands, words(fmt.Sprint("GET key", i)))
	}
	if sum := table.warm(commands); sum != 0 {
		t.Errorf("it read %d from an empty table", sum)
	}
	for i := range 5000 {
		table.put(newPacked(packedString, fmt.Sprint("key", i), nil, expiry{}, 0))
	}
	table.put(slotOf(&entry{key: "key7"}))
	before := table.warm(commands)
	table.get("key7").entry().version++
	for _, i := range []int{0, maxWarmed - 3, maxWarmed - 2} { // the last is beyond its reach
		table.get(fmt.Sprint("key", i)).packed().setVersion(1)
	}
	if more := table.warm(commands) - before; more != 3 {
		t.Errorf("it saw %d changes, want 3", more)
	}
	if n := testing.AllocsPerRun(10, func() { table.warm(commands) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

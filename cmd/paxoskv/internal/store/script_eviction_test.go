package store

import (
	"fmt"
	"strings"
	"testing"
)

// numbered returns a script that counts 1,000 bytes.
func numbered(i int) string { return fmt.Sprintf("return(%0*d)", 1000-entrySize-8, i) }

// knows returns the numbers below n of the scripts that the store has.
func (c *client) knows(n int) (known []int) {
	for i := range n {
		if c.do("SCRIPT EXISTS "+hashScript([]byte(numbered(i)))) == "*1 :1" {
			known = append(known, i)
		}
	}
	return known
}

func TestScriptsAreEvicted(t *testing.T) {
	for _, restores := range []bool{false, true} {
		c := newClient(t)
		step := func(line, want string) {
			t.Helper()
			if got := c.do(line); got[0] == '-' {
				t.Fatalf("%.20s: %s", line, got)
			}
			if restores {
				c.restoreFrom(c.checkpointed())
			}
			if got := fmt.Sprint(c.knows(10)); got != want {
				t.Fatalf("after %.20s the store knows %s, want %s", line, got, want)
			}
		}
		step("SCRIPT LOAD "+numbered(0), "[0]")
		for i := range 5 {
			c.eval(numbered(i), "0")
		}
		step("SCRIPT LOAD "+numbered(1), "[0 1 2 3 4]")
		step("CONFIG SET maxmemory 5000", "[0 1 2 3 4]")
		step("EVALSHA "+hashScript([]byte(numbered(2)))+" 0", "[0 1 2 3 4]")
		read := burst("EVAL_RO " + numbered(3) + " 0") // one replica alone knows of it
		c.Read(&read)
		step("EVAL "+numbered(5)+" 0", "[0 1 2 4 5]")
		step("SET a "+strings.Repeat("x", 1500), "[0 1 5]")
		step("CONFIG SET maxmemory 20000", "[0 1 5]")
		step("SETRANGE a 30000 x", "[0 1 5]") // a sixteenth stays
		step("EVAL "+numbered(6)+" 0", "[0 1 6]")
		c.expect("SET b 1 => -" + errMemory.Error())
	}
}

// Evictable scripts refuse no write of their own request. Those of level 6 may have been loaded.
func TestScriptsDoNotFillTheStore(t *testing.T) {
	for level, want := range map[uint32]string{6: "-OOM", 7: "+OK"} {
		c := atLevel(t, level)
		c.do("CONFIG SET maxmemory 1500")
		got := c.request(burst("EVAL "+numbered(0)+" 0", "EVAL "+numbered(1)+" 0", "SET a 1"))
		if !strings.HasPrefix(got, ":0 :1 "+want) {
			t.Errorf("level %d: %s", level, got)
		}
		c.applies = 7
		c.eval(numbered(0), "0")
		if known := len(c.knows(2)); (known == 2) != (level == 6) {
			t.Errorf("from level %d, %d scripts stay", level, known)
		}
	}
}

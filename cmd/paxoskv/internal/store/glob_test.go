package store

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestMatch(t *testing.T) {
	for _, c := range []struct {
		pattern, text string
		want          bool
	}{
		{"", "", true}, {"", "a", false}, {"*", "", true}, {"**", "a", true}, {"a", "", false},
		{"a*c", "abbc", true}, {"a*c", "abcb", false}, {"*ab", "aab", true}, {"?b", "ab", true},
		{"*a*b*c", "xaxbxbxc", true}, {"*a*b*c", "xaxcxb", false},
		{"[a-c]", "b", true}, {"[c-a]", "b", true}, {"[^a-c]", "b", false}, {"[^a-c]", "d", true},
		{"[a", "a", true}, {"[]", "a", false}, {"[^]", "a", true}, {"[\\]]", "]", true},
		{"\\*", "*", true}, {"\\*", "a", false}, {"\\", "\\", true}, {"[a-]b", "b", true},
	} {
		if got := Match([]byte(c.pattern), []byte(c.text)); got != c.want {
			t.Errorf("Match(%q, %q): %v", c.pattern, c.text, got)
		}
	}
}

// TestMatchEnds uses patterns that take exponential time with naive backtracking.
func TestMatchEnds(t *testing.T) {
	pattern, text := strings.Repeat("a*", 1000), strings.Repeat("a", 10_000)
	if Match([]byte(pattern+"b"), []byte(text)) || !Match([]byte(pattern), []byte(text)) {
		t.Error("wrong")
	}
}

// matchSlowly is the reference implementation.
func matchSlowly(pattern, text string) bool {
	switch {
	case pattern == "":
		return text == ""
	case pattern[0] == '*':
		return matchSlowly(pattern[1:], text) || text != "" && matchSlowly(pattern, text[1:])
	case text == "":
		return false
	}
	size, ok := matchByte(pattern, text[0])
	return ok && matchSlowly(pattern[size:], text[1:])
}

func TestMatchRandomly(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	sample := func(letters string) []byte {
		text := make([]byte, r.IntN(8))
		for i := range text {
			text[i] = letters[r.IntN(len(letters))]
		}
		return text
	}
	for range 200_000 {
		pattern, text := sample(`aaabb***?[]^-\`), sample(`aaaabbb*]\`)
		if got := Match(pattern, text); got != matchSlowly(string(pattern), string(text)) {
			t.Fatalf("Match(%q, %q): %v", pattern, text, got)
		}
	}
}

// The part behind the last star is compared once.
func TestMatchOfSuffixIsLinear(t *testing.T) {
	c := &call{dataset: newDataset(), meter: meter{limit: unlimited}}
	long := strings.Repeat("a", 10_000)
	if match("*"+long+"b", long+long, c) || c.spent.steps > 10*len(long) {
		t.Errorf("it took %d steps", c.spent.steps)
	}
}

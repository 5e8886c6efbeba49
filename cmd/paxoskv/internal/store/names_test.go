package store

import (
	"strings"
	"testing"
)

// Every word that differs from a common command by one byte is found as the map finds it.
func TestQuickNames(t *testing.T) {
	if len(common) > len(byLetters)/2 {
		t.Errorf("%d commands are too many for %d places", len(common), len(byLetters))
	}
	check := func(word string) {
		got, want := fastLookup([]byte(word)), inAnyCase(common, []byte(word))
		if isASCII := len([]rune(word)) == len(word); got != want && (got.Command != nil ||
			isASCII && len(word) <= 8) {
			t.Fatalf("%q is %+v, want %+v", word, got.Command, want.Command)
		}
	}
	check("")
	for name := range common {
		check(strings.ToUpper(name))
		for b := range 256 {
			other := string([]byte{byte(b)})
			for i := range len(name) + 1 {
				check(name[:i] + other + name[i:])
				check(name[:i] + other + name[min(i+1, len(name)):])
			}
		}
	}
}

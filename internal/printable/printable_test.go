package printable

import (
	"reflect"
	"testing"
)

func TestLine(t *testing.T) {
	for text, want := range map[string]string{
		"größe\t\\ \"x\" \ufffd 👩\u200d💻": "größe\t\\ \"x\" \ufffd 👩\u200d💻",
		"x\nFORGED \x1b[2J\r":             `x\nFORGED \x1b[2J\r`,
		"gr\xf6\xdfe\x00":                 `gr\xf6\xdfe\x00`,
		"\x7f\u009b\u202e\u2028\uffff!":   `\x7f\u009b\u202e\u2028\uffff!`,
	} {
		if got := Line(text); got != want || Line(got) != got {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
	if got := Lines("a\x1b\nb\n"); got != "a\\x1b\nb\n" {
		t.Errorf("got %q", got)
	}
}

func TestFields(t *testing.T) {
	type answer struct {
		Text   string
		Inner  *answer
		List   []string
		Named  map[string]answer
		hidden string
	}
	with := func(s string) *answer {
		return &answer{s, &answer{Text: s}, []string{s}, map[string]answer{s: {Text: s}}, "\n"}
	}
	got := with("a\n")
	Fields(got)
	if want := with(`a\n`); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

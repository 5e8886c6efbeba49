//go:build system || long

package admin

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"
)

// picture returns what screen.Screen draws for three replicas.
func picture(warnings int) string {
	text := "cluster 0x1, group 1\n"
	for i := range warnings {
		text += fmt.Sprintf("! n%d: %s\x1b[2J end%[1]d\n", i, strings.Repeat("very löng ", 20))
	}
	return text + "\nnode 1 leads\n" +
		"\n  node  role  state\n" + strings.Repeat("  1  acceptor\n", 12) +
		"\n  to  link  rtt\n" + strings.Repeat("  2  ok  1µs\n", 6) + "\n"
}

func TestEveryPictureFitsEverySize(t *testing.T) {
	for _, warnings := range []int{0, 2, 11} {
		for _, rows := range []int{1, 2, 3, 10, 24} {
			for _, columns := range []int{1, 2, 3, 4, 20, 80, 300} {
				screen := fit(picture(warnings), rows, columns)
				if len(screen) != rows || warnings > 0 && columns > 1 && screen[0][0] != '!' {
					t.Fatalf("%d by %d: %q", columns, rows, screen)
				}
				for _, row := range screen {
					if utf8.RuneCountInString(row) > columns || strings.ContainsAny(row, "\x1b\n") {
						t.Fatalf("%d by %d: %q", columns, rows, row)
					}
				}
			}
		}
	}
}

func TestVerdictIsWrapped(t *testing.T) {
	text := strings.Join(fit("degraded: "+strings.Repeat("word ", 20)+"end\n", 24, 80), "\n")
	if !strings.Contains(text, "word end") || strings.Contains(text, "left out") {
		t.Errorf("the verdict is cut:\n%s", text)
	}
}

func TestWhatIsLeftOut(t *testing.T) {
	for _, c := range []struct {
		warnings, rows     int
		has, lacks, footer string
	}{
		{2, 40, "end1\ncluster 0x1, group 1\n\n", ">", "q quits"},
		{0, 23, "to  link", "\n\n", "q quits"},
		{1, 24, "end0", ">", "q quits; left out: 2 links; --once shows all"},
		{3, 24, "! n2", "end2", "q quits; left out: 5 links, line ends; --once shows all"},
		{9, 24, "! n8", "to  link",
			"q quits; left out: 1 role, 6 links, line ends; --once shows all"},
		{30, 24, "! n22", "leads",
			"q quits; left out: 7 warnings, 2 lines, 12 roles, 6 links, line ends; --once sh>"},
	} {
		screen := fit(picture(c.warnings), c.rows, 80)
		text := strings.Join(screen, "\n")
		if !strings.Contains(text, c.has) || strings.Contains(text, c.lacks) ||
			screen[c.rows-1] != c.footer {
			t.Errorf("%+v:\n%s", c, text)
		}
	}
}

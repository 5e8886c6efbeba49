package admin

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// part is a kind of line in a picture of screen.Screen. The last part is left out first.
type part int

const (
	warningPart part = iota
	summaryPart
	rolePart
	linkPart
	blankPart
)

var partNames = [...]string{"warning", "line", "role", "link"}

type line struct {
	part   part
	text   string
	header bool // of a table
}

// parse returns the warnings of a picture, and its other lines. It wraps those outside the tables.
func parse(picture string, columns int) (warnings []string, rest []line) {
	table := summaryPart
	for text := range strings.Lines(strings.TrimRight(picture, "\n")) {
		text = strings.Map(printable, strings.TrimSuffix(text, "\n"))
		l := line{part: table, text: text}
		switch words := strings.Join(strings.Fields(text), " "); {
		case strings.HasPrefix(text, "! "):
			warnings = append(warnings, text)
			continue
		case words == "":
			table, l.part = summaryPart, blankPart
		case strings.HasPrefix(words, "node role "):
			table, l.part, l.header = rolePart, rolePart, true
		case strings.HasPrefix(words, "to link "):
			table, l.part, l.header = linkPart, linkPart, true
		}
		if l.part != summaryPart {
			rest = append(rest, l)
			continue
		}
		rows, _ := wrap(text, columns, len(text))
		for _, row := range rows {
			rest = append(rest, line{part: summaryPart, text: row})
		}
	}
	return warnings, rest
}

func printable(r rune) rune {
	if unicode.IsControl(r) {
		return ' '
	}
	return r
}

// fit returns the rows of a screen of this size. The warnings come first, and the last row says
// what is left out.
func fit(picture string, rows, columns int) (screen []string) {
	warnings, rest := parse(picture, columns)
	free := max(1, rows-1)
	// Long warnings are shortened so that all roles fit, but they may take a third of the screen.
	spare := free
	for _, l := range rest {
		if l.part <= rolePart {
			spare--
		}
	}
	screen, shortened := wrapAll(warnings, columns, max(free/3, spare))
	var missing [blankPart]int
	if len(screen) > free { // each has one row
		screen, missing[warningPart] = screen[:free], len(screen)-free
	}
	for _, p := range []part{blankPart, linkPart, rolePart, summaryPart} {
		for i := len(rest) - 1; i >= 0; i-- {
			l := rest[i]
			hasRows := i+1 < len(rest) && rest[i+1].part == p && !rest[i+1].header
			if l.part != p || len(screen)+len(rest) <= free && (hasRows || !l.header) {
				continue
			}
			rest = slices.Delete(rest, i, i+1)
			if p != blankPart && !l.header {
				missing[p]++
			}
		}
	}
	for _, l := range rest {
		screen = append(screen, clip(l.text, columns))
		shortened = shortened || screen[len(screen)-1] != l.text
	}
	for len(screen) < free {
		screen = append(screen, "")
	}
	return append(screen, clip(footer(missing[:], shortened), columns))[:rows]
}

func footer(missing []int, shortened bool) string {
	var what []string
	for p, n := range missing {
		if n == 1 {
			what = append(what, "1 "+partNames[p])
		} else if n > 1 {
			what = append(what, fmt.Sprintf("%d %ss", n, partNames[p]))
		}
	}
	if shortened {
		what = append(what, "line ends")
	}
	if what == nil {
		return "q quits"
	}
	return "q quits; left out: " + strings.Join(what, ", ") + "; --once shows all"
}

// wrapAll wraps the warnings. It shortens the longest until all fit into the rows, or have one.
func wrapAll(warnings []string, columns, rows int) (all []string, shortened bool) {
	for each := max(1, rows); ; each-- {
		all, shortened = nil, false
		for _, w := range warnings {
			lines, cut := wrap(w, columns, each)
			all, shortened = append(all, lines...), shortened || cut
		}
		if len(all) <= rows || each == 1 {
			return all, shortened
		}
	}
}

// wrap breaks a text at blanks into at most so many rows. It reports whether the last one is cut.
func wrap(text string, columns, rows int) (lines []string, cut bool) {
	const indent = "  "
	rest := []rune(text)
	for len(rest) > columns && len(lines) < rows-1 && columns > len(indent) {
		end := columns
		for end > len(indent) && rest[end] != ' ' {
			end--
		}
		if end == len(indent) { // one word fills the row
			end = columns
		}
		lines = append(lines, string(rest[:end]))
		rest = []rune(indent + strings.TrimLeft(string(rest[end:]), " "))
	}
	return append(lines, clip(string(rest), columns)), len(rest) > columns
}

// clip cuts a text to a width, and marks the cut.
func clip(text string, columns int) string {
	if r := []rune(text); len(r) > columns {
		return string(r[:columns-1]) + ">"
	}
	return text
}

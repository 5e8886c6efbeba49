package doctor

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
)

// Grade is the severity of a finding.
type Grade uint8

// The grades, from good to bad.
const (
	Green  Grade = iota // good, or not needed
	Yellow              // it runs, slower or less evenly than it could; or that is unknown
	Red                 // it does not start or does not work
)

func (g Grade) String() string { return [...]string{"green", "yellow", "red"}[g] }

// MarshalText returns String.
func (g Grade) MarshalText() ([]byte, error) { return []byte(g.String()), nil }

// Line is one finding.
type Line struct {
	Grade Grade  `json:"grade"`
	What  string `json:"what"` // "kernel", "core 2 frequency", "eth1 link"
	Text  string `json:"text"`
	Mend  string `json:"mend,omitempty"` // the fix, usually a command; "" if the line is green

	// Unknown says that the line is yellow only because something could not be read or tried.
	Unknown bool `json:"unknown,omitempty"`
}

func (l Line) String() string {
	if l.Mend == "" {
		return l.What + ": " + l.Text
	}
	return l.What + ": " + l.Text + ": " + l.Mend
}

// Page has all findings, in the order of the checks.
type Page struct{ Lines []Line }

// MarshalJSON encodes the worst grade and the count for each grade, followed by the findings.
func (p *Page) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Grade  Grade  `json:"grade"`
		Red    int    `json:"red"`
		Yellow int    `json:"yellow"`
		Green  int    `json:"green"`
		Lines  []Line `json:"lines"`
	}{p.Worst(), p.Count(Red), p.Count(Yellow), p.Count(Green), p.Lines})
}

// Count returns the number of lines with a grade.
func (p *Page) Count(g Grade) (n int) {
	for _, l := range p.Lines {
		if l.Grade == g {
			n++
		}
	}
	return n
}

// Worst returns the worst grade, or Green if there are no lines.
func (p *Page) Worst() (worst Grade) {
	for _, l := range p.Lines {
		worst = max(worst, l.Grade)
	}
	return worst
}

// First returns the first line of the worst grade.
func (p *Page) First() Line {
	worst := p.Worst()
	for _, l := range p.Lines {
		if l.Grade == worst {
			return l
		}
	}
	return Line{}
}

// Harden makes every yellow line red.
func (p *Page) Harden() {
	for i := range p.Lines {
		if p.Lines[i].Grade == Yellow {
			p.Lines[i].Grade = Red
		}
	}
}

// colours are the terminal's escape sequences (ECMA-48) for each grade.
var colours = [...]string{Green: "\x1b[32m", Yellow: "\x1b[33m", Red: "\x1b[31m"}

const plain = "\x1b[0m"

// Write writes the page as text: a line for each finding and, unless it is green, what to do below
// it.
func (p *Page) Write(w io.Writer, coloured bool) error {
	width := 0
	for _, l := range p.Lines {
		width = max(width, len(l.What))
	}
	for _, l := range p.Lines {
		grade := fmt.Sprintf("%-6s", l.Grade)
		if coloured {
			grade = colours[l.Grade] + grade + plain
		}
		if _, err := fmt.Fprintf(w, "%s  %-*s  %s\n", grade, width, l.What, l.Text); err != nil {
			return err
		}
		if l.Mend == "" {
			continue
		}
		if _, err := fmt.Fprintf(w, "     -> %s\n", l.Mend); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintf(w, "%d red, %d yellow, %d green%s\n", p.Count(Red), p.Count(Yellow),
		p.Count(Green), p.verdict())
	return err
}

// verdict says what the worst colour means.
func (p *Page) verdict() string {
	switch p.Worst() {
	case Red:
		return ": what is red keeps a role from starting or from receiving anything"
	case Yellow:
		isFinding := func(l Line) bool { return l.Grade == Yellow && !l.Unknown }
		if !slices.ContainsFunc(p.Lines, isFinding) {
			return ": what is yellow could not be checked"
		}
		return ": roles run, slower or less evenly than they could"
	}
	return ""
}

package compare

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// Text writes the comparison as a table.
func (r *Result) Text(w io.Writer) error {
	var b strings.Builder
	for i, s := range []*Side{&r.A, &r.B} {
		fmt.Fprintf(&b, "%c  %s, %s\n   kernel %v, %v, %d CPUs, commit %v, steal %.1f %%\n", 'A'+i,
			s.Command, s.Began, orNone(s.Kernel), orNone(s.CPU), s.CPUs, orNone(s.Commit),
			s.StealPercent)
	}
	section(&b, "Not the same on both sides:", r.Unlike)
	scenario, point := "", ""
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for i := range r.Changes {
		c := &r.Changes[i]
		if c.Scenario != scenario {
			t.Flush()
			scenario, point = c.Scenario, ""
			fmt.Fprintf(&b, "\n%s\n", scenario)
			fmt.Fprintf(t, "  point\tfigure\tA\tB\tchange\tverdict\n")
		}
		name := c.Point
		if name == point {
			name = ""
		}
		point = c.Point
		percent := "-"
		if c.Percent != nil {
			percent = fmt.Sprintf("%+.1f %%", *c.Percent)
		}
		fmt.Fprintf(t, "  %s\t%s\t%v\t%v\t%s\t%s\n", name, c.Figure, c.A, c.B, percent,
			c.sentence())
	}
	t.Flush()
	section(&b, "Only in A:", r.OnlyA)
	section(&b, "Only in B:", r.OnlyB)
	section(&b, "Left out:", r.Left)
	section(&b, "Warnings:", r.Warnings)
	b.WriteString("\n" + r.count() + "\n")
	_, err := io.WriteString(w, b.String())
	return err
}

func section(b *strings.Builder, title string, lines []string) {
	if len(lines) > 0 {
		fmt.Fprintf(b, "\n%s\n  %s\n", title, strings.Join(lines, "\n  "))
	}
}

// sentence is the verdict with its reason.
func (c *Change) sentence() string {
	text := string(c.Verdict)
	switch c.Verdict {
	case Better, Worse:
		text += fmt.Sprintf(", by %.1f %% at least", c.Gap)
	case NoVerdict:
		text += ": it takes two runs on each side"
	}
	if c.Note != "" {
		text += " (" + c.Note + ")"
	}
	return text
}

// count returns a one-line summary.
func (r *Result) count() string {
	if len(r.Changes) == 0 {
		return "Nothing is in both: there is no figure to compare."
	}
	n := map[Verdict]int{}
	for i := range r.Changes {
		n[r.Changes[i].Verdict]++
	}
	return fmt.Sprintf(
		"%d figures: %d better, %d worse, %d within noise or the same, %d without a verdict.",
		len(r.Changes), n[Better], n[Worse], n[Noise]+n[Same], n[NoVerdict])
}

package page

import (
	"fmt"
	"html"
	"slices"
	"strings"
)

// Sizes of a note's characters and of a marker, in points.
const noteCharWidth, noteHeight, markerRadius = 6.0, 9.0, 4.0

// box is a rectangle of a plot that is taken.
type box struct{ left, top, right, bottom float64 }

func (a box) overlaps(b box) bool {
	return a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom
}

// writeNotes writes each mark's note beside it, in the colour of its line. It leaves out a note
// that would cover a marker or another note on all sides; the tooltip still has it.
func (c *chart) writeNotes(b *strings.Builder, x, y *scale) {
	var taken []box
	for _, l := range c.lines {
		for _, m := range slices.Concat(l.marks, l.dashed) {
			atX, atY := x.at(m.x.Median), y.at(m.y.Median)
			taken = append(taken, box{atX - markerRadius, atY - markerRadius, atX + markerRadius,
				atY + markerRadius})
		}
	}
	for i, l := range c.lines {
		colour := i % len(markers) % len(colours)
		for _, m := range l.marks {
			if m.note == "" {
				continue
			}
			for _, at := range placesAround(x.at(m.x.Median), y.at(m.y.Median), m.note) {
				inside := at.left >= x.from && at.right <= width && at.bottom <= y.from
				if !inside || slices.ContainsFunc(taken, at.overlaps) {
					continue
				}
				taken = append(taken, at)
				fmt.Fprintf(b, `<rect x="%.1f" y="%.1f" width="%.1f" height="%g" class="back" `+
					`fill="#fff" opacity=".8"/>`, at.left, at.top, at.right-at.left, noteHeight)
				fmt.Fprintf(b, `<text x="%.1f" y="%.1f" font-size="9.5" fill="%s">%s</text>`,
					at.left, at.bottom-1, colours[colour], html.EscapeString(m.note))
				break
			}
		}
	}
}

// placesAround returns the places for a note beside a marker, the best first.
func placesAround(x, y float64, note string) (places []box) {
	const gap = markerRadius + 2
	wide := noteCharWidth * float64(len(note))
	for _, corner := range [][2]float64{
		{x + gap - 2, y + gap - 1}, {x - gap - wide + 2, y - gap - noteHeight + 1},
		{x - wide/2, y + gap}, {x - wide/2, y - gap - noteHeight},
		{x + gap, y - noteHeight/2}, {x - gap - wide, y - noteHeight/2},
	} {
		places = append(places, box{corner[0], corner[1], corner[0] + wide, corner[1] + noteHeight})
	}
	return places
}

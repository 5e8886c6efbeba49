package bench

import (
	"fmt"
	"slices"
)

// SeriesOfSize names the series of a sweep that measures several sizes of values.
func SeriesOfSize(series string, size int) string {
	return fmt.Sprintf("%s (%d bytes)", series, size)
}

// BySize returns a scenario for each size of a sweep with several, since only the set-ups of one
// size can be compared. Otherwise it returns s alone.
func (s *Scenario) BySize() (parts []*Scenario) {
	if len(s.Sizes) == 0 {
		return []*Scenario{s}
	}
	var sizes []int
	for i := range s.Points {
		sizes = append(sizes, s.Points[i].Config.ValueSize)
	}
	slices.Sort(sizes)
	for _, size := range slices.Compact(sizes) {
		part := *s
		part.Points = slices.DeleteFunc(slices.Clone(s.Points),
			func(p Point) bool { return p.Config.ValueSize != size })
		parts = append(parts, &part)
	}
	return parts
}

package bench

import (
	"slices"
	"strings"
)

// AddRound adds the points of one sweep or run to a series, as its runs of a round. It keeps the
// points of a series together, and in the order of their loads.
func (s *Scenario) AddRound(series string, round int, points []Point) {
	for _, p := range points {
		p.Series, p.Name = series, series
		if s.Name == SweepScenario {
			p.Name += ", " + p.Config.LoadText()
		}
		p.Runs = slices.Clone(p.Runs)
		for i := range p.Runs {
			p.Runs[i].Round, p.Runs[i].Nodes = round, p.Nodes
		}
		end := len(s.Points)
		for i := range s.Points {
			if s.Points[i].Series != series {
				continue
			}
			if CompareLoads(&s.Points[i].Config, &p.Config) > 0 {
				end = i
				break
			}
			end = i + 1
		}
		at := slices.IndexFunc(s.Points, func(q Point) bool { return q.Name == p.Name })
		if at < 0 {
			s.Points = slices.Insert(s.Points, end, p)
			continue
		}
		p.Runs = append(s.Points[at].Runs, p.Runs...)
		p.Config.Mode = LesserMode(p.Config.Mode, s.Points[at].Config.Mode)
		s.Points[at] = p
	}
}

// AddNote adds a note about a series. Series with the same note share one line.
func (s *Scenario) AddNote(series, note string) {
	for i, line := range s.Notes {
		names, same := strings.CutSuffix(line, ": "+note)
		if !same {
			continue
		}
		if !slices.Contains(strings.Split(names, ", "), series) {
			s.Notes[i] = names + ", " + series + ": " + note
		}
		return
	}
	s.Notes = append(s.Notes, series+": "+note)
}

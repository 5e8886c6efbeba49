// Package page serves only "wirepaxos bench report": it renders benchmark results as HTML and SVG.
// It does no I/O, and the same suites give the same bytes.
//
// The page opens with the set-ups that clients measured, side by side, and up to five findings. A
// section for each scenario follows, with its tables and plots. The deployed layout comes first in
// both. Runs that failed the check are listed, and left out of all figures.
package page

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"html/template"
	"strings"

	"wirepaxos/bench"
)

// File is one of the files of a report: index.html, or a plot below plots/.
type File struct {
	Name string // with slashes, below the report's folder
	Data []byte
}

//go:embed page.tmpl
var pageText string

//go:embed page.css
var pageStyle string

var pageTemplate = template.Must(template.New("page").Parse(pageText))

// view is what the template reads.
type view struct {
	Style    template.CSS
	Quick    bool
	LeftOut  []string       // files
	Suites   []*bench.Suite // of bench commands
	Runs     *bench.Suite   // of clients, on any machines; nil: none
	Findings []*finding
	Sections []section
}

type section struct {
	*bench.Scenario
	ID    string
	Plots []template.HTML // our own SVG, every text in it escaped
}

// Files makes the report of suites: index.html, which needs none of the others, and each plot as
// an SVG file. An error names the scenario whose histogram cannot be read.
func Files(suites []*bench.Suite) ([]File, error) {
	if len(suites) == 0 {
		return nil, errors.New("page: no suite: nothing to make a page of")
	}
	v := view{Style: template.CSS(pageStyle + plotStyle)}
	files := make([]File, 1)
	ids := map[string]int{}
	for _, s := range suites {
		if len(s.Scenarios) > 0 && s.Scenarios[0].IsOfClient() {
			v.Runs = s
		} else {
			v.Suites = append(v.Suites, s)
		}
		v.Quick = v.Quick || s.Quick
		v.LeftOut = append(v.LeftOut, s.LeftOut...)
		for i := range s.Scenarios {
			sc := section{Scenario: &s.Scenarios[i], ID: slug(s.Scenarios[i].Name)}
			if ids[sc.ID]++; ids[sc.ID] > 1 {
				sc.ID = fmt.Sprintf("%s-%d", sc.ID, ids[sc.ID])
			}
			plots, err := plotsOf(sc.Scenario)
			if err != nil {
				return nil, fmt.Errorf("page: scenario %s: %w", sc.Name, err)
			}
			for _, p := range plots {
				drawing := p.svg()
				sc.Plots = append(sc.Plots, template.HTML(drawing))
				files = append(files, File{"plots/" + sc.ID + "-" + slug(p.name) + ".svg",
					[]byte(strings.Replace(drawing, ">", "><style>"+plotStyle+"</style>", 1))})
			}
			v.Sections = append(v.Sections, sc)
		}
	}
	deployedFirst(v.Sections)
	v.Findings = findingsOf(v.Sections)
	var b bytes.Buffer
	if err := pageTemplate.Execute(&b, v); err != nil {
		return nil, fmt.Errorf("page: %w", err)
	}
	files[0] = File{"index.html", b.Bytes()}
	return files, nil
}

// slug makes a name fit for an anchor and a file.
func slug(name string) string {
	return strings.Trim(strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return '-'
	}, strings.ToLower(name)), "-")
}

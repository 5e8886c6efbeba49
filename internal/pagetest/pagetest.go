// Package pagetest keeps the tables of reference pages in step with the code. The code supplies
// every column but the last, which is prose and is edited in the page.
package pagetest

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update-page", false, "regenerate the tables of reference pages")

// Table fails the test unless the first table below a heading of the page has exactly these rows,
// each with a description. The first cell of a row is a name that users rely on, so -update-page
// adds and changes rows but never removes one. pkg is the test's package, for the error message.
func Table(t testing.TB, pkg, page, heading string, rows [][]string) {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## "+heading+"\n")
	_, rest, found := strings.Cut(section, "---|\n")
	if !found {
		t.Fatalf("%s has no table below the heading %q", page, heading)
	}
	have, want, descriptions := "", "", map[string]string{}
	for line := range strings.Lines(rest) {
		cells := strings.Split(line, "|")
		if len(cells) < 4 {
			break
		}
		name := strings.TrimSpace(cells[1])
		if !slices.ContainsFunc(rows, func(row []string) bool { return row[0] == name }) {
			t.Fatalf("%s is in %s, but no longer in the code: users rely on it", name, page)
		}
		have += line
		descriptions[name] = strings.TrimSpace(cells[len(cells)-2])
	}
	for _, row := range rows {
		line := "| " + strings.Join(row, " | ") + " | " + descriptions[row[0]] + " |\n"
		want += line
		if !strings.Contains(have, line) && !*update {
			t.Errorf("%s should have\n%srun: go test %s -run %s -update-page", page, line, pkg,
				t.Name())
		} else if descriptions[row[0]] == "" {
			t.Errorf("%s: describe %s in its last column", page, row[0])
		}
	}
	if *update {
		text = append(text[:len(text)-len(rest)], want+rest[len(have):]...)
		if err := os.WriteFile(page, text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

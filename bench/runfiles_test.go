//go:build system || long

package bench

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSingleRunsMakeOneSuite(t *testing.T) {
	paths := []string{filepath.Join(t.TempDir(), "run.json"),
		filepath.Join(t.TempDir(), "run.json")}
	for i, path := range paths {
		r := &Report{Load: "closed", Transport: "udp", Equal: true, Values: 7, Outage: i == 1,
			measured: newHistogram()}
		record(r.measured, 1000, 7)
		if err := r.WriteJSON(path); err != nil {
			t.Fatal(err)
		}
	}
	suites, _, err := ReadSuites(paths)
	if err != nil || len(suites) != 1 {
		t.Fatalf("%d suites, %v", len(suites), err)
	}
	sc := &suites[0].Scenarios[0]
	for i, suffix := range []string{"", ", outage"} {
		p := sc.Points[i].Sound()
		h, err := p.Histogram()
		if err != nil || h.TotalCount() != 7 || p.Series != paths[i]+suffix {
			t.Errorf("file %d is %+v, %v", i+1, p, err)
		}
	}
	if remarks := sc.Remarks(); len(remarks) != 1 || !strings.Contains(remarks[0], "an outage") {
		t.Errorf("the remarks are %q", remarks)
	}

	if err := os.WriteFile(paths[0], []byte(`{"load": "closed"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	_, _, err = ReadSuites(paths)
	if err == nil || !strings.Contains(err.Error(), "no readable histogram") {
		t.Errorf("a file of an older version gives %v", err)
	}
}

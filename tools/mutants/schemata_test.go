//go:build system || long

package main

import (
	"os"
	"testing"
	"testing/fstest"
	"time"

	"wirepaxos/internal/tier"
)

const subject = `package m

const start = 0

type sum struct{ total int }

func (s *sum) add(values ...int) {
	for _, v := range values {
		s.total += v
	}
}

func double(a, b int) (n int) {
	s := sum{start}
	s.add(a, b)
	return first(2, 3) * s.total
}

func first(a, _ int) int {
	return a
}

func rescue() {
	recover()
}
`

const subjectTest = `package m

import "testing"

func TestDouble(t *testing.T) {
	defer rescue()
	if double(1, 2) != 6 {
		t.Fail()
	}
	panic("rescued")
}
`

// In the schemata a mutant has the effect of its own edits, and of no other mutant's.
func TestSchemata(t *testing.T) {
	cases := []struct {
		name, was, is     string
		contained, caught bool
	}{
		{"method", "\t\ts.total += v", "s.total -= v", true, true},
		{"harmless", "\t\ts.total += v", "s.total = v + s.total", true, false},
		{"function", "\ts.add(a, b)", "s.add(a)", true, true},
		{"constant", "const start = 0", "const start = 1", false, true},
		{"declaration", "const start = 0", "const start = 0\nconst other = 1", false, false},
		{"signature", "func double(a, b int) (n int) {", "func double(b, a int) int {",
			false, false},
		{"blank", "\treturn a", "return -a", false, true},
		{"deferred", "\trecover()", "_ = recover()", false, false},
	}
	var all []mutant
	for _, c := range cases {
		all = append(all, mutant{name: c.name, test: test{".", "TestDouble"},
			edits: []edit{{"m.go", c.was + "\n", c.is + "\n"}}})
	}
	t.Chdir(t.TempDir())
	err := os.CopyFS(".", fstest.MapFS{
		"go.mod":    {Data: []byte("module wirepaxos\n")},
		"m.go":      {Data: []byte(subject)},
		"m_test.go": {Data: []byte(subjectTest)},
	})
	if err != nil {
		t.Fatal(err)
	}
	b := &bench{dir: t.TempDir(), timeout: time.Hour}
	if err := b.share(all); err != nil {
		t.Fatal(err)
	}
	for i, c := range cases {
		o, err := b.judge(t.Context(), &all[i])
		if err != nil || (o.caughtBy != "") != c.caught || b.shared[c.name] != c.contained {
			t.Errorf("%s: %v, in the schemata: %v, error: %v", c.name, &o, b.shared[c.name], err)
		}
	}
}

// CI runs only a sample, which would seldom have the mutant that a change has broken.
func TestLongMutantsBuild(t *testing.T) {
	tier.Long(t)
	t.Chdir(root)
	if _, err := run(t.Context(), options{buildOnly: true}); err != nil {
		t.Error(err)
	}
}

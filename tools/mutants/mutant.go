package main

import (
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"
)

// mutant is one wrong version of the program. Its file format is in wrong/README.md.
type mutant struct {
	name     string // of its file, without .txt
	what     string // description of the bug
	rule     string // that it breaks
	fault    int    // its number in the table of wrong/README.md; 0: it is not there
	profiles []string
	seeds    int  // maximum per profile
	test     test // that catches it where the simulator cannot; else zero
	edits    []edit
}

// test names a test of the repository.
type test struct {
	folder string // of its package, from the root of the repository
	name   string
}

// edit replaces lines that occur exactly once in a file.
type edit struct {
	path    string // from the root of the repository
	was, is string
}

// load reads the mutants of a folder, sorted by name.
func load(folder fs.FS) ([]mutant, error) {
	names, err := fs.Glob(folder, "*.txt") // sorted
	if err != nil {
		return nil, err
	}
	var all []mutant
	for _, name := range names {
		text, err := fs.ReadFile(folder, name)
		if err != nil {
			return nil, err
		}
		m, err := parse(strings.TrimSuffix(name, ".txt"), string(text))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		all = append(all, m)
	}
	return all, nil
}

func parse(name, text string) (mutant, error) {
	m := mutant{name: name}
	what, rest, found := strings.Cut(text, "\n\n")
	if !found {
		return m, fmt.Errorf("no empty line after the description")
	}
	m.what = strings.Join(strings.Fields(what), " ")
	head, edits, _ := strings.Cut(rest, "\n== ")
	for line := range strings.Lines(head) {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		if err := m.setField(line); err != nil {
			return m, err
		}
	}
	simulated := len(m.profiles) > 0 && m.seeds > 0
	if m.rule == "" || simulated == (m.test.name != "") || edits == "" {
		return m, fmt.Errorf("it needs a rule, either profiles and seeds or a test, and an edit")
	}
	for part := range strings.SplitSeq(edits, "\n== ") {
		e, err := parseEdit(part)
		if err != nil {
			return m, err
		}
		m.edits = append(m.edits, e)
	}
	return m, nil
}

func (m *mutant) setField(line string) (err error) {
	key, value, _ := strings.Cut(line, ": ")
	switch key {
	case "rule":
		m.rule = value
	case "fault":
		m.fault, err = strconv.Atoi(value)
	case "profiles":
		m.profiles = strings.Fields(value)
	case "seeds":
		m.seeds, err = strconv.Atoi(value)
	case "test":
		m.test.folder, m.test.name, _ = strings.Cut(value, " ")
	default:
		return fmt.Errorf("%q: no such field: write rule, fault, profiles, seeds or test", line)
	}
	if err != nil {
		return fmt.Errorf("%q: write a number", line)
	}
	return nil
}

func parseEdit(part string) (edit, error) {
	file, body, _ := strings.Cut(part, "\n")
	e := edit{path: strings.TrimSpace(file)}
	body, ok := strings.CutPrefix(body, "-- was\n")
	was, is, found := strings.Cut(body, "-- is\n")
	if !ok || !found || was == "" || path.Clean(e.path) != e.path || !fs.ValidPath(e.path) {
		return e, fmt.Errorf(`an edit is "== FILE", "-- was", lines, "-- is", and their replacement`)
	}
	e.was, e.is = was, is
	if e.is != "" && !strings.HasSuffix(e.is, "\n") {
		e.is += "\n"
	}
	return e, nil
}

// apply returns the new text of each file that the mutant changes. It fails if lines do not occur
// exactly once, because the code has changed.
func (m *mutant) apply(tree fs.FS) (map[string]string, error) {
	files := make(map[string]string)
	for i, e := range m.edits {
		text, ok := files[e.path]
		if !ok {
			original, err := fs.ReadFile(tree, e.path)
			if err != nil {
				return nil, fmt.Errorf("mutant %s, edit %d: %w", m.name, i+1, err)
			}
			text = string(original)
		}
		if n := countLines(text, e.was); n != 1 {
			return nil, fmt.Errorf(
				"the lines of edit %d occur %d times in %s, want once: update tools/mutants/wrong/%s.txt",
				i+1, n, e.path, m.name)
		}
		files[e.path] = strings.TrimPrefix(strings.Replace("\n"+text, "\n"+e.was,
			"\n"+e.is, 1), "\n")
	}
	return files, nil
}

// countLines counts how often the lines occur in text.
func countLines(text, lines string) (n int) {
	for rest := "\n" + text; ; n++ {
		at := strings.Index(rest, "\n"+lines)
		if at < 0 {
			return n
		}
		rest = rest[at+1:]
	}
}

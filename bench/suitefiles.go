package bench

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ReadSuites reads the suites that paths name: files, or folders with the files of suites. It also
// returns the folder of the first. The files of clients together make one more suite. The first
// suite's LeftOut names each file that was found and does not count.
func ReadSuites(names []string) (suites []*Suite, folder string, err error) {
	var found resultFiles
	for _, name := range names {
		info, err := os.Stat(name)
		switch {
		case err != nil:
			err = fmt.Errorf("bench: %w", err)
		case info.IsDir():
			folder = cmp.Or(folder, name)
			err = found.addDirectory(name)
		default:
			folder = cmp.Or(folder, filepath.Dir(name))
			err = found.addFile(name)
		}
		if err != nil {
			return nil, "", err
		}
	}
	suites, err = found.suites()
	if len(suites) > 0 {
		suites[0].LeftOut = found.leftOut
	}
	return suites, folder, err
}

// resultFiles gathers the files that a user has named.
type resultFiles struct {
	files   []*resultFile
	leftOut []string
}

// add adds a file, unless it is a copy of another.
func (all *resultFiles) add(f *resultFile) {
	at := slices.IndexFunc(all.files, func(o *resultFile) bool { return o.digest == f.digest })
	switch {
	case at < 0:
		all.files = append(all.files, f)
	case all.files[at].path != f.path:
		all.leftOut = append(all.leftOut, f.path+" is a copy of "+all.files[at].path)
	}
}

func (all *resultFiles) addFile(path string) error {
	f, err := readResult(path)
	if err == nil {
		all.add(f)
	}
	return err
}

// addDirectory adds the suites in a directory, and names its other JSON files as left out.
func (all *resultFiles) addDirectory(dir string) error {
	var names []string
	for _, pattern := range []string{"*.json", "*.json.gz"} {
		more, err := fs.Glob(os.DirFS(dir), pattern)
		if err != nil {
			return fmt.Errorf("bench: %s: %w", dir, err)
		}
		names = append(names, more...)
	}
	var others []string
	for _, name := range names {
		f, err := readResult(filepath.Join(dir, name))
		switch {
		case err != nil:
			others = append(others, strings.TrimPrefix(err.Error(), "bench: "))
		case f.kind != kindSuite:
			others = append(others, f.path+" has a single run, which counts only if it is named")
		default:
			all.add(f)
		}
	}
	if len(others) == len(names) {
		return fmt.Errorf("bench: %s has no suite among %d JSON files: `wirepaxos bench all --out "+
			"%s` writes one; for the results of single runs, name the files%s", dir, len(names),
			dir, strings.Join(append([]string{""}, others...), "\n  "))
	}
	all.leftOut = append(all.leftOut, others...)
	return nil
}

// suites decodes the files.
func (all *resultFiles) suites() (suites []*Suite, err error) {
	var paths []string
	for _, f := range all.files {
		paths = append(paths, f.path)
	}
	runs := &Suite{Schema: SuiteSchema, Command: "single runs"}
	for _, f := range all.files {
		s, err := f.asSuite()
		if err != nil {
			return nil, err
		}
		if len(s.Scenarios) == 1 && s.Scenarios[0].IsOfClient() {
			runs.addClient(s, f.path, paths)
		} else {
			suites = append(suites, s)
		}
	}
	if runs.Scenarios != nil {
		suites = append(suites, runs)
	}
	return suites, nil
}

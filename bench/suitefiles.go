package bench

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// ReadSuites reads the suites that paths name: files, or folders with the files of suites. It also
// returns the folder of the first. The files of clients together make one more suite.
func ReadSuites(names []string) (suites []*Suite, folder string, err error) {
	var paths []string
	for _, name := range names {
		info, err := os.Stat(name)
		if err != nil {
			return nil, "", fmt.Errorf("bench: %w", err)
		}
		if !info.IsDir() {
			paths, folder = append(paths, name), cmp.Or(folder, filepath.Dir(name))
			continue
		}
		found, err := suitesIn(name)
		if err != nil {
			return nil, "", err
		}
		paths, folder = append(paths, found...), cmp.Or(folder, name)
	}
	runs := &Suite{Schema: SuiteSchema, Command: "single runs"}
	for i, path := range paths {
		if slices.Contains(paths[:i], path) {
			continue
		}
		single, err := runs.addFile(path, paths)
		if err != nil {
			return nil, "", err
		}
		if single {
			continue
		}
		s, err := ReadSuite(path)
		if err != nil {
			return nil, "", err
		}
		suites = append(suites, s)
	}
	if runs.Scenarios != nil {
		suites = append(suites, runs)
	}
	return suites, folder, nil
}

// suitesIn returns the JSON files of a directory that are suites, and ignores other files.
func suitesIn(dir string) (paths []string, err error) {
	var files []string
	for _, kind := range []string{"*.json", "*.json.gz"} {
		more, err := fs.Glob(os.DirFS(dir), kind)
		if err != nil {
			return nil, fmt.Errorf("bench: %s: %w", dir, err)
		}
		files = append(files, more...)
	}
	for _, name := range files {
		path := filepath.Join(dir, name)
		text, err := ReadText(path)
		if err != nil {
			return nil, err
		}
		var form struct {
			Schema    *int             `json:"schema"`
			Scenarios *json.RawMessage `json:"scenarios"`
		}
		if json.Unmarshal(text, &form) == nil && form.Schema != nil && form.Scenarios != nil {
			paths = append(paths, path)
		}
	}
	if len(paths) == 0 {
		return nil, fmt.Errorf(
			"bench: %s has no suite among %d JSON files: `wirepaxos bench all --out %s` "+
				"writes one; for the results of single runs, name the files",
			dir, len(files), dir)
	}
	return paths, nil
}

package bench

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
)

// The kinds of result files, as their field "kind" names them.
const (
	kindSuite = "suite" // a Suite, which may be a sweep
	kindRun   = "run"   // a Report
	kindPoint = "point" // a Point, as the floor's client writes it
)

// resultFile is a file that has been read, but not yet decoded.
type resultFile struct {
	path   string
	kind   string
	text   []byte
	digest [sha256.Size]byte // of its content, whatever the indentation and the order of fields
}

var errNoResult = errors.New("is not what `wirepaxos bench … --json` or `client --json` writes")

// readResult reads a file, and finds its kind. An error names the file.
func readResult(path string) (*resultFile, error) {
	text, err := ReadText(path)
	if err != nil {
		return nil, err
	}
	var fields map[string]any
	if err := json.Unmarshal(text, &fields); err != nil {
		return nil, fmt.Errorf("bench: %s %w: it is cut off, or no JSON object: %w", path,
			errNoResult, err)
	}
	canonical, _ := json.Marshal(fields) // it came from JSON
	f := &resultFile{path: path, kind: kindOf(fields), text: text, digest: sha256.Sum256(canonical)}
	if f.kind != kindSuite && f.kind != kindRun && f.kind != kindPoint {
		return nil, fmt.Errorf("bench: %s %w", path, errNoResult)
	}
	return f, nil
}

// kindOf returns the kind of a result. Releases up to 0.10 name none, but each kind has a field
// that the others lack.
func kindOf(fields map[string]any) string {
	kind, named := fields["kind"].(string)
	_, hasScenarios := fields["scenarios"]
	switch {
	case named:
		return kind
	case fields["schema"] != nil && hasScenarios:
		return kindSuite
	case fields["load"] != nil:
		return kindRun
	case fields["runs"] != nil:
		return kindPoint
	}
	return ""
}

// decode decodes the file into a value of its kind.
func (f *resultFile) decode(into any) error {
	if err := json.Unmarshal(f.text, into); err != nil {
		return fmt.Errorf("bench: %s %w: %w", f.path, errNoResult, err)
	}
	return nil
}

// suite decodes the file of a suite.
func (f *resultFile) suite() (*Suite, error) {
	s := &Suite{}
	if f.kind != kindSuite {
		return nil, fmt.Errorf("bench: %s has a single run, and no suite", f.path)
	}
	if err := f.decode(s); err != nil {
		return nil, err
	}
	if s.Schema != SuiteSchema {
		return nil, fmt.Errorf("bench: %s has schema %d, this program reads %d: measure again, or "+
			"use the program that wrote it", f.path, s.Schema, SuiteSchema)
	}
	return s, nil
}

// ReadSuite reads a suite from a file, which may be packed by gzip.
func ReadSuite(path string) (*Suite, error) {
	f, err := readResult(path)
	if err != nil {
		return nil, err
	}
	return f.suite()
}

// ReadResult is ReadSuite for any file of a client. A single run becomes a suite with one point.
func ReadResult(path string) (*Suite, error) {
	f, err := readResult(path)
	if err != nil {
		return nil, err
	}
	return f.asSuite()
}

// WriteJSON writes the suite to a file atomically.
func (s *Suite) WriteJSON(path string) error {
	return WriteJSON(path, struct {
		Kind string `json:"kind"`
		*Suite
	}{kindSuite, s})
}

// WriteJSON writes the point to a file atomically.
func (p *Point) WriteJSON(path string) error {
	return WriteJSON(path, struct {
		Kind string `json:"kind"`
		*Point
	}{kindPoint, p})
}

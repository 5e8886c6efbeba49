package main

import (
	"errors"
	"go/ast"
	"go/token"
	"io/fs"
	"path"
	"strings"
)

// denseList names the Go files that are older than the rule of one thing a statement and still
// break it. The list only shrinks.
const denseList = "tools/lint/dense.txt"

// maxAssigned is the number of values that one statement may list on its right side.
const maxAssigned = 2

// findDense returns the long assignments of a file, and its conditions that rely on the precedence
// of && over ||.
func findDense(s *source) []fault {
	if ast.IsGenerated(s.tree) {
		return nil
	}
	var faults []fault
	countValues := func(at token.Pos, values []ast.Expr) {
		if len(values) > maxAssigned {
			faults = append(faults,
				s.faultAt(at, "assigns %d values: write one thing a statement", len(values)))
		}
	}
	for n := range ast.Preorder(s.tree) {
		switch n := n.(type) {
		case *ast.AssignStmt:
			countValues(n.Pos(), n.Rhs)
		case *ast.ValueSpec:
			countValues(n.Pos(), n.Values)
		case *ast.BinaryExpr:
			if n.Op == token.LOR && (isAnd(n.X) || isAnd(n.Y)) {
				faults = append(faults,
					s.faultAt(n.OpPos, "mixes && and ||: name a part, or use parentheses"))
			}
		}
	}
	return faults
}

// isAnd reports whether e is a conjunction without parentheses around it.
func isAnd(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}

// listedFile is an entry of denseList.
type listedFile struct {
	path string
	line int
}

// readDenseList returns the entries of denseList. A tree without the list exempts no file.
func readDenseList(tree fs.FS) ([]listedFile, error) {
	text, err := fs.ReadFile(tree, denseList)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var listed []listedFile
	for i, line := range strings.Split(string(text), "\n") {
		if line != "" && !strings.HasPrefix(line, "#") {
			listed = append(listed, listedFile{path: line, line: i + 1})
		}
	}
	return listed, err
}

// checkDense returns those of the dense forms found whose file is not listed, and the faults of the
// list itself.
func checkDense(found []fault, listed []listedFile) []fault {
	isListed := map[string]bool{}
	for _, entry := range listed {
		isListed[entry.path] = true
	}
	var faults []fault
	isDense := map[string]bool{}
	for _, f := range found {
		isDense[f.path] = true
		if !isListed[f.path] {
			faults = append(faults, f)
		}
	}
	for i, entry := range listed {
		switch {
		case !isDense[entry.path]:
			faults = append(faults, fault{path: denseList, line: entry.line,
				text: entry.path + " has no dense form: delete this line"})
		case i > 0 && entry.path <= listed[i-1].path:
			faults = append(faults, fault{path: denseList, line: entry.line,
				text: entry.path + " is out of order or listed twice"})
		}
	}
	return faults
}

// listedDense returns the dense forms in the listed files that pattern selects: one file, the files
// of one folder, or with "/..." also those below the folder.
func listedDense(tree fs.FS, pattern string) ([]fault, error) {
	listed, err := readDenseList(tree)
	if err != nil {
		return nil, err
	}
	name, isRecursive := strings.CutSuffix(pattern, "/...")
	name = path.Clean(name)
	if _, err := fs.Stat(tree, name); err != nil {
		return nil, err
	}
	var faults []fault
	for _, entry := range listed {
		isDirect := entry.path == name || path.Dir(entry.path) == name
		isBelow := isRecursive && (name == "." || isWithin(entry.path, name))
		if !isDirect && !isBelow {
			continue
		}
		text, err := fs.ReadFile(tree, entry.path)
		if err != nil {
			return nil, err
		}
		s, err := parse(entry.path, text)
		if err != nil {
			return nil, err
		}
		faults = append(faults, findDense(s)...)
	}
	return faults, nil
}

package main

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/format"
	"go/token"
	"go/types"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// A file is read in one go, a function on one screen.
const (
	maxFileLines = 600
	maxFuncLines = 70
	maxColumns   = 100
	tabColumns   = 4
)

// topLevel lists what may lie at the top of the repository besides dotfiles; bin and out are built.
var topLevel = []string{
	"dataplane", "paxos", "bench", "cmd", "tools", "internal", "docs",
	"go.mod", "go.sum", "Makefile", "README.md", "LICENSE", "CHANGELOG.md",
	"bin", "out",
}

func checkTopLevel(tree fs.FS) ([]fault, error) {
	entries, err := fs.ReadDir(tree, ".")
	var faults []fault
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") && !slices.Contains(topLevel, e.Name()) {
			faults = append(faults,
				fault{path: e.Name(), text: "does not belong at the top level of the repository"})
		}
	}
	return faults, err
}

// sourceRules look at one Go file at a time.
var sourceRules = []func(*source) []fault{
	checkFormat, checkFileLength, checkFunctionLength, checkColumns, checkImports, checkClock,
	checkWords, checkSkips, checkComments, checkDumps,
}

func checkFormat(s *source) []fault {
	if formatted, err := format.Source(s.text); err != nil || !bytes.Equal(formatted, s.text) {
		return []fault{{path: s.path, text: "not formatted: gofmt -w " + s.path}}
	}
	return nil
}

func checkFileLength(s *source) []fault {
	if n := countLines(s.text); n >= maxFileLines && !ast.IsGenerated(s.tree) {
		text := fmt.Sprintf("%d lines: split it; the limit is %d", n, maxFileLines-1)
		return []fault{{path: s.path, text: text}}
	}
	return nil
}

func checkFunctionLength(s *source) []fault {
	var faults []fault
	for _, decl := range s.tree.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok {
			continue
		}
		if n := s.line(f.End()) - s.line(f.Pos()) + 1; n >= maxFuncLines {
			faults = append(faults, s.faultAt(f.Pos(), "%s has %d lines: split it; the limit is %d",
				f.Name.Name, n, maxFuncLines-1))
		}
	}
	return faults
}

// checkColumns finds lines of more than 100 columns. String literals may run past them, so that
// their text can be searched for; so may directives and a single long word, such as an address.
func checkColumns(s *source) []fault {
	long := map[int]int{} // line: offset of its first byte past the limit
	start := 0
	for i, line := range bytes.Split(s.text, []byte("\n")) {
		if past := offsetPastLimit(line); past >= 0 {
			long[i+1] = start + past
		}
		start += len(line) + 1
	}
	allow := func(n ast.Node) {
		from, to := s.files.Position(n.Pos()).Offset, s.files.Position(n.End()).Offset
		for line, past := range long {
			if from <= past && past <= to {
				delete(long, line)
			}
		}
	}
	ast.Inspect(s.tree, func(n ast.Node) bool {
		if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			allow(literal)
		}
		return true
	})
	for _, group := range s.tree.Comments {
		for _, c := range group.List {
			if !strings.HasPrefix(c.Text, "// ") || len(strings.Fields(c.Text)) == 2 {
				allow(c)
			}
		}
	}
	var faults []fault
	for line := range long {
		faults = append(faults, fault{path: s.path, line: line, text: tooLong})
	}
	slices.SortFunc(faults, func(a, b fault) int { return a.line - b.line })
	return faults
}

// offsetPastLimit returns the offset in line of what follows the last column allowed, or -1.
func offsetPastLimit(line []byte) int {
	column := 0
	for offset, char := range string(line) {
		if column >= maxColumns {
			return offset
		}
		if char == '\t' {
			column += tabColumns - column%tabColumns
		} else {
			column++
		}
	}
	return -1
}

// layers are the top folders from the bottom up: a package imports nothing from a layer above its
// own. Tests may.
var layers = []string{"dataplane", "paxos", "bench", "cmd", "tools"}

// measuring matches the files of cmd that may import bench: the benchmark commands and their
// helpers. The other files only run or query a cluster.
var measuring = regexp.MustCompile(
	`^cmd/(wirepaxos/(bench\w*|client|clusterflags|demo|lab\w*|loadflags|measured|sim)|` +
		`paxoskv/internal/kvcheck/\w+)\.go$`)

// core matches the folders of the protocol: package paxos and its parts.
var core = regexp.MustCompile(`^paxos(/internal/core/.+)?$`)

// impure lists what the core must not import: time and seed are its arguments, and nothing blocks.
var impure = []string{
	"wirepaxos/dataplane", "wirepaxos/paxos/internal/shell",
	"golang.org/x/sys", "log", "math/rand", "net", "os", "sync", "syscall", "time",
}

func checkImports(s *source) []fault {
	if s.isTest {
		return nil
	}
	own := layerOf(s.folder)
	var faults []fault
	for _, spec := range s.tree.Imports {
		imported, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
		name, isOurs := strings.CutPrefix(imported, "wirepaxos/")
		isImpure := func(p string) bool { return isWithin(imported, p) }
		switch {
		case isOurs && layerOf(name) > own:
			top, _, _ := strings.Cut(s.folder, "/") // internal lies below all layers
			faults = append(faults, s.faultAt(spec.Pos(), "imports %s: %s builds on nothing in %s",
				imported, top, layers[layerOf(name)]))
		case isWithin(name, "bench") && isWithin(s.folder, "cmd") && !measuring.MatchString(s.path):
			faults = append(faults, s.faultAt(spec.Pos(),
				"imports %s: what runs a cluster needs nothing that measures", imported))
		case core.MatchString(s.folder) && slices.ContainsFunc(impure, isImpure):
			faults = append(faults, s.faultAt(spec.Pos(),
				"imports %s: the protocol is pure, time and seed are its arguments", imported))
		}
	}
	return faults
}

// simulated matches the files around the core that also run in the simulator, and realTime those
// among them that only a real process uses.
var (
	simulated = regexp.MustCompile(`^paxos/(client|internal|node|seal|transfer|wal)/`)
	realTime  = regexp.MustCompile(
		`^paxos/(node/process\w*|node/internal/wiring/\w+|wal/(beside|writer)|` +
			`internal/shell/(recovery/recovery|backup/fetch))\.go$`)
)

// clocks are the functions that read the machine's clock.
var clocks = []string{"dataplane.Now", "time.Now", "time.Since", "time.Until"}

// checkClock keeps the machine's clock out of simulations, where a seed must always give one run.
func checkClock(s *source) []fault {
	if s.isTest || !simulated.MatchString(s.path) || realTime.MatchString(s.path) {
		return nil
	}
	var faults []fault
	for n := range ast.Preorder(s.tree) {
		if e, ok := n.(*ast.SelectorExpr); ok && slices.Contains(clocks, types.ExprString(e)) {
			faults = append(faults, s.faultAt(e.Pos(),
				"uses %s: the simulator runs this code, so time is an argument",
				types.ExprString(e)))
		}
	}
	return faults
}

// layerOf returns a folder's index in layers, or -1. internal/LAYER is a part of that layer.
func layerOf(folder string) int {
	return slices.IndexFunc(layers, func(top string) bool { return isWithin(folder, top) })
}

func isWithin(folder, top string) bool {
	return folder == top || strings.HasPrefix(folder, top+"/")
}

// avoided lists words that no declared name contains.
var avoided = map[string]string{
	"manager": "say what it does", "helper": "say what it does", "util": "say what it does",
	"engine": "say what it does", "processor": "say what it does",
	"master": "the glossary says leader", "slave": "the glossary says follower",
}

// isForeign reports whether other systems, or a library's interface, use the word in this folder.
func isForeign(word, folder string) bool {
	return word == "engine" && isWithin(folder, "bench")
}

// checkWords looks at the names that a file declares, not at those that it uses.
func checkWords(s *source) []fault {
	var faults []fault
	look := func(names ...*ast.Ident) {
		for _, name := range names {
			for _, word := range splitWords(name.Name) {
				word = strings.TrimSuffix(word, "s")
				if why := avoided[word]; why != "" && !isForeign(word, s.folder) {
					faults = append(faults,
						s.faultAt(name.Pos(), "%s: avoid %q: %s", name.Name, word, why))
				}
			}
		}
	}
	look(s.tree.Name)
	ast.Inspect(s.tree, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			look(n.Name)
		case *ast.TypeSpec:
			look(n.Name)
		case *ast.ValueSpec:
			look(n.Names...)
		case *ast.Field:
			look(n.Names...)
		}
		return true
	})
	return faults
}

// splitWords splits a name in camel case or with underscores into words in lower case.
func splitWords(name string) []string {
	var spaced strings.Builder
	runes := []rune(name)
	for i, r := range runes {
		startsWord := i > 0 && unicode.IsUpper(r) && (!unicode.IsUpper(runes[i-1]) ||
			i+1 < len(runes) && unicode.IsLower(runes[i+1]))
		if startsWord || r == '_' {
			spaced.WriteByte(' ')
		}
		if r != '_' {
			spaced.WriteRune(unicode.ToLower(r))
		}
	}
	return strings.Fields(spaced.String())
}

// emptySkip is a call that skips a test without a reason; `make test` lists the reasons.
var emptySkip = regexp.MustCompile(`^\s*(t|b|f|tb)\.Skip(Now)?\(\)`)

func checkSkips(s *source) []fault {
	if !s.isTest {
		return nil
	}
	return search(s.path, s.text, emptySkip, "skips without a reason: say what it needs")
}

// unfinished marks work put off; such notes belong into an issue.
var unfinished = regexp.MustCompile(`\b(TO(DO)|FIX(ME)|XX(X))\b`)

var tooLong = fmt.Sprintf("longer than %d columns", maxColumns)

// longProse matches a line of a page that is too long and no table, picture or code.
var longProse = regexp.MustCompile(fmt.Sprintf("^[^|! ].{%d,}$", maxColumns))

func checkText(name string, text []byte) []fault {
	faults := search(name, text, unfinished, "unfinished: finish it or open an issue")
	if strings.HasSuffix(name, ".md") {
		faults = append(faults, search(name, text, longProse, tooLong)...)
	}
	return faults
}

func checkComments(s *source) []fault { return checkText(s.path, s.text) }

// search returns a fault for each line that matches.
func search(name string, text []byte, pattern *regexp.Regexp, complaint string) []fault {
	var faults []fault
	for i, line := range bytes.Split(text, []byte("\n")) {
		if pattern.Match(line) {
			faults = append(faults, fault{path: name, line: i + 1, text: complaint})
		}
	}
	return faults
}

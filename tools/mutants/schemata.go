package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"slices"
	"strings"
)

// The linker selects a mutant by setting a variable of this package, which only the overlay has.
const (
	selectorPackage = "wirepaxos/internal/selectedmutant"
	selectorFile    = "internal/selectedmutant/name.go"
	selectorText    = "package selectedmutant\n\nvar Name string\n"
)

// schemata is one source text that contains many mutants, so that they are compiled only once. A
// function that a mutant changes gets a changed copy, and calls it if that mutant is selected.
type schemata struct {
	files    map[string]string // the new text of each changed file
	contains map[string]bool   // by the name of the mutant
}

// insertion adds text to a file.
type insertion struct {
	offset int
	text   string
}

// combine returns the schemata of those mutants that change nothing but the bodies of functions.
func combine(tree fs.FS, all []mutant) (schemata, error) {
	s := schemata{files: map[string]string{selectorFile: selectorText}, contains: map[string]bool{}}
	insertions := map[string][]insertion{}
	for i, m := range all {
		own, err := m.insertions(tree, fmt.Sprint("Mutant", i))
		if err != nil {
			return s, err
		}
		for name, list := range own {
			insertions[name] = append(insertions[name], list...)
			s.contains[m.name] = true
		}
	}
	for name, list := range insertions {
		original, err := readSource(tree, name)
		if err != nil {
			return s, err
		}
		imports := insertion{original.offset(original.file.Name.End()),
			fmt.Sprintf("; import %q", selectorPackage)}
		s.files[name] = insert(original.text, append(list, imports))
	}
	return s, nil
}

// insertions returns what each file needs to contain the mutant, or nil if that is not possible.
// The names of the copied functions end in suffix.
func (m *mutant) insertions(tree fs.FS, suffix string) (map[string][]insertion, error) {
	files, err := m.apply(tree)
	if err != nil {
		return nil, err
	}
	all := map[string][]insertion{}
	for name, text := range files {
		was, err := readSource(tree, name)
		if err != nil {
			return nil, err
		}
		is, err := parseSource(name, text)
		if err != nil {
			return nil, fmt.Errorf("mutant %s: %w", m.name, err)
		}
		all[name] = divert(was, is, m.name, suffix)
		if all[name] == nil {
			return nil, nil
		}
	}
	return all, nil
}

// divert makes each function of was that differs in is call a copy of the latter, under the named
// mutant. It returns nil if the files differ in any other way.
func divert(was, is source, mutant, suffix string) (list []insertion) {
	if len(was.file.Decls) != len(is.file.Decls) {
		return nil
	}
	for i, before := range was.file.Decls {
		after := is.file.Decls[i]
		if was.between(before.Pos(), before.End()) == is.between(after.Pos(), after.End()) {
			continue
		}
		original, _ := before.(*ast.FuncDecl)
		changed, _ := after.(*ast.FuncDecl)
		if original == nil || changed == nil || was.signature(original) != is.signature(changed) {
			return nil
		}
		head := is.between(changed.Pos(), changed.Name.End())
		rest := is.between(changed.Name.End(), changed.End())
		call, ok := forward(original, suffix)
		if !ok || strings.Contains(rest, "recover()") { // it does nothing one call deeper
			return nil
		}
		guard := fmt.Sprintf(" if selectedmutant.Name == %q { %s };", mutant, call)
		origin := fmt.Sprintf("\n//line %s:1\n", mutant) // so that the compiler's errors name it
		list = append(list, insertion{was.offset(original.Body.Lbrace) + 1, guard},
			insertion{len(was.text), origin + head + suffix + rest + "\n"})
	}
	return list
}

// forward returns the statements with which f hands its call to its copy. They do not exist if f
// has type parameters, or a parameter without a name.
func forward(f *ast.FuncDecl, suffix string) (statements string, ok bool) {
	parameters, ok := arguments(f.Type.Params)
	if !ok || f.Type.TypeParams != nil {
		return "", false
	}
	call := fmt.Sprintf("%s%s(%s)", f.Name.Name, suffix, parameters)
	if f.Recv != nil {
		receiver, ok := arguments(f.Recv)
		if !ok {
			return "", false
		}
		call = receiver + "." + call
	}
	if f.Type.Results == nil {
		return call + "; return", true
	}
	return "return " + call, true
}

// arguments returns the arguments of a call that passes on the parameters, if all have names.
func arguments(parameters *ast.FieldList) (text string, ok bool) {
	var names []string
	ellipsis := ""
	for _, field := range parameters.List {
		for _, name := range field.Names {
			names = append(names, name.Name)
		}
		if _, variadic := field.Type.(*ast.Ellipsis); variadic {
			ellipsis = "..."
		}
	}
	ok = len(names) == parameters.NumFields() && !slices.Contains(names, "_")
	return strings.Join(names, ", ") + ellipsis, ok
}

func insert(text string, list []insertion) string {
	slices.SortStableFunc(list, func(a, b insertion) int { return cmp.Compare(a.offset, b.offset) })
	var out strings.Builder
	done := 0
	for _, next := range list {
		out.WriteString(text[done:next.offset])
		out.WriteString(next.text)
		done = next.offset
	}
	return out.String() + text[done:]
}

// source is a parsed Go file.
type source struct {
	text string
	file *ast.File
}

func readSource(tree fs.FS, name string) (source, error) {
	text, err := fs.ReadFile(tree, name)
	if err != nil {
		return source{}, err
	}
	return parseSource(name, string(text))
}

func parseSource(name, text string) (source, error) {
	file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
	return source{text, file}, err
}

func (s source) offset(p token.Pos) int { return int(p - s.file.FileStart) }

func (s source) between(from, to token.Pos) string { return s.text[s.offset(from):s.offset(to)] }

func (s source) signature(f *ast.FuncDecl) string { return s.between(f.Pos(), f.Type.End()) }

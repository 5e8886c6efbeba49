package store

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
)

// exactFunctions of package math give the same result on every CPU.
var exactFunctions = strings.Fields(`Abs Ceil Copysign Float32frombits Float64bits Float64frombits
	Floor FMA Frexp Inf IsInf IsNaN Ldexp Max Min Mod Modf NaN RoundToEven Signbit Sqrt Trunc`)

// truncating are the declarations that may convert floats to integers. Each knows the range:
// outside of it, and for NaN, the result depends on the CPU.
var truncating = strings.Fields(`store.onlyInScripts store.parseTimeout libm.exp libm.power
	libm.estimateExp libm.estimateLog libm.estimateLowAngle libm.estimateSin
	lua.ToInt lua.arrayIndex lua.arraySize lua.bits lua.formatNumber lua.number lua.structUnpack`)

// TestFloatsArePortable reads the code that applies log entries. It looks for floating point whose
// result depends on the CPU or on the compiler.
func TestFloatsArePortable(t *testing.T) {
	tier.System(t)
	const format = "{{.ImportPath}}\t{{.Export}}\t{{.DepOnly}}\t{{.Dir}}\t{{join .GoFiles \"\\t\"}}"
	list, err := exec.Command("go", "list", "-export", "-deps", "-f", format,
		".", "../rdb", "../lua/...").Output()
	if err != nil {
		t.Fatal(err)
	}
	exports, positions := map[string]string{}, token.NewFileSet()
	config := types.Config{Importer: importer.ForCompiler(positions, "gc",
		func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })}
	for line := range strings.Lines(string(list)) { // a package comes after its imports
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		exports[fields[0]] = fields[1]
		if fields[2] == "true" {
			continue
		}
		var files []*ast.File
		for _, name := range fields[4:] {
			file, err := parser.ParseFile(positions, filepath.Join(fields[3], name), nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, file)
		}
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
		if _, err := config.Check(fields[0], positions, files, info); err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			ast.PreorderStack(file, nil, func(n ast.Node, around []ast.Node) bool {
				at := positions.Position(n.Pos())
				if why := notPortable(info, at.Filename, n, around); why != "" {
					t.Errorf("%s: %s", at, why)
				}
				return true
			})
		}
	}
}

// notPortable returns what is wrong with a node, or "". around has its ancestors, the file first.
func notPortable(info *types.Info, path string, n ast.Node, around []ast.Node) string {
	is := func(e ast.Expr, kind types.BasicInfo) bool {
		basic, ok := info.TypeOf(e).Underlying().(*types.Basic)
		return ok && basic.Info()&kind != 0 && info.Types[e].Value == nil
	}
	const fused = "the compiler may fuse this product with a sum: write float64(x*y)"
	switch n := n.(type) {
	case *ast.AssignStmt:
		if n.Tok == token.MUL_ASSIGN && is(n.Lhs[0], types.IsFloat) {
			return fused
		}
	case *ast.BinaryExpr:
		call, _ := around[len(around)-1].(*ast.CallExpr)
		rounded := call != nil && info.Types[call.Fun].IsType()
		if n.Op == token.MUL && is(n, types.IsFloat) && !rounded {
			return fused
		}
	case *ast.SelectorExpr:
		// lua/floats.go has the functions of earlier levels.
		if types.ExprString(n.X) == "math" && info.Types[n].Value == nil &&
			!slices.Contains(exactFunctions, n.Sel.Name) && !strings.HasSuffix(path, "lua/floats.go") {
			return "math." + n.Sel.Name + " is not known to be the same on every CPU"
		}
	case *ast.CallExpr:
		if info.Types[n.Fun].IsType() && is(n, types.IsInteger) && is(n.Args[0], types.IsFloat) &&
			!slices.Contains(truncating, declaration(around)) {
			return "a float becomes an integer: check its range, and add the function to truncating"
		}
	}
	return ""
}

// declaration names the function or variable of the package that has a node with these ancestors.
func declaration(around []ast.Node) string {
	prefix := around[0].(*ast.File).Name.Name + "."
	if f, ok := around[1].(*ast.FuncDecl); ok {
		return prefix + f.Name.Name
	}
	return prefix + around[2].(*ast.ValueSpec).Names[0].Name
}

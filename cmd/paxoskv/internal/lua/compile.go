package lua

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// body is what all closures of one function in a source have in common.
type body struct {
	source     string
	chunk      string // the source in errors
	parameters []*local
	rest       bool // it takes "..."
	slots      int  // for variables
	stack      int  // bytes that a call takes, roughly
	run        statement
}

// expression and expressions compute one value and any number of values. statement runs.
type (
	expression  func(f *frame) Value
	expressions func(f *frame) []Value
	statement   func(f *frame) signal
)

// signal says how a statement ended.
type signal uint8

const (
	next     signal = iota
	leave           // break
	finished        // return: frame.results are set
)

// compiler compiles one function.
type compiler struct {
	*Environment
	source   string
	chunk    string
	names    map[string]*local // the innermost variable of each name, in all functions
	visible  []*local
	slots    int      // in use
	maxSlots int      // the highest value of slots
	outer    []*local // of surrounding functions
	rest     bool
	loops    int
	steps    int // of the current block
	level    int // of nesting
	deepest  int
}

// local is a variable.
type local struct {
	name   string
	owner  *compiler
	slot   int
	shared bool   // an inner function uses it, so each time it is declared it gets a new cell
	hides  *local // of the same name
	uses   []use  // by the inner functions that are being compiled, the innermost last
}

// use is the index of a variable in compiler.outer.
type use struct {
	by    *compiler
	place int
}

// maxLevel bounds how deeply a source can be nested, and with it the stack that it takes.
const maxLevel = 1000

// bytesPerLevel is an upper bound on the Go stack used by one level of nesting.
const bytesPerLevel = 400

type compileError struct{ error }

// maxText bounds the source's length. The parser uses up to 500 bytes of memory for each byte.
const maxText = 256 << 10

// Compile compiles text to a function. source is Lua's chunk name for error messages: "@" and a
// name, or any other string, such as text itself.
func (e *Environment) Compile(text, source string) (f *Function, err error) {
	chunk := chunkName(source)
	if len(text) > maxText {
		return nil, fmt.Errorf("%s: the script is longer than %d bytes", chunk, maxText)
	}
	nodes, err := parse.Parse(strings.NewReader(text), chunk)
	if err != nil {
		return nil, syntaxError(err, chunk)
	}
	defer func() {
		switch p := recover().(type) {
		case nil:
		case compileError:
			f, err = nil, p.error
		default:
			panic(p)
		}
	}()
	c := &compiler{Environment: e, source: source, chunk: chunk, rest: true,
		names: map[string]*local{}}
	return &Function{body: c.body(nil, nodes)}, nil
}

// chunkName returns a chunk's name for error messages.
func chunkName(name string) string {
	if rest, ok := strings.CutPrefix(name, "="); ok {
		return rest
	}
	if rest, ok := strings.CutPrefix(name, "@"); ok {
		return rest
	}
	line, _, more := strings.Cut(name, "\n")
	if more || len(line) > 45 {
		line = line[:min(len(line), 42)] + "..."
	}
	return `[string "` + line + `"]`
}

// parserWords translates the parser's messages into Lua's.
var parserWords = strings.NewReplacer(
	"syntax error", "unexpected symbol", "parse error", "'=' expected",
	"unterminated multiline", "unfinished long", "unterminated", "unfinished")

// syntaxError formats a parser error as Lua does.
func syntaxError(err error, chunk string) error {
	var e *parse.Error
	if !errors.As(err, &e) {
		return fmt.Errorf("%s: %w", chunk, err)
	}
	what, near := parserWords.Replace(e.Message), e.Token
	if near == "" || e.Pos.Line == parse.EOF {
		near = "<eof>"
	}
	return fmt.Errorf("%s:%d: %s near '%s'", chunk, max(e.Pos.Line, 1), what, near)
}

func (c *compiler) fail(line int, format string, args ...any) {
	panic(compileError{fmt.Errorf("%s:%d: %s", c.chunk, line, fmt.Sprintf(format, args...))})
}

// body compiles the whole function.
func (c *compiler) body(parameters []string, nodes []ast.Stmt) *body {
	b := &body{source: c.source, chunk: c.chunk, rest: c.rest}
	level := c.level
	defer c.scope()()
	for _, name := range parameters {
		b.parameters = append(b.parameters, c.declare(name))
	}
	b.run = c.block(nodes)
	b.slots = c.maxSlots
	b.stack = (c.deepest-level+2)*bytesPerLevel + 16*c.maxSlots
	return b
}

// function compiles an inner function. Each time the expression is computed it makes a closure.
func (c *compiler) function(e *ast.FunctionExpr) expression {
	inner := &compiler{Environment: c.Environment, source: c.source, chunk: c.chunk, names: c.names,
		rest: e.ParList.HasVargs, level: c.level}
	b := inner.body(e.ParList.Names, e.Stmts)
	from := make([]int32, len(inner.outer)) // a slot, or the complement of an upvalue index
	c.outer = slices.Grow(c.outer, len(inner.outer))
	for i, l := range inner.outer {
		l.uses = l.uses[:len(l.uses)-1]
		slot, place := c.find(l)
		from[i] = int32(slot)
		if slot < 0 {
			from[i] = ^int32(place)
		}
	}
	return func(f *frame) Value {
		f.spendBytes(closureBytes + 8*len(from))
		f.Allocate(SlotBytes * len(from))
		fn := &Function{body: b, outer: make([]*cell, len(from))}
		for i, slot := range from {
			if slot >= 0 {
				fn.outer[i] = f.slots[slot].(*cell)
			} else {
				fn.outer[i] = f.outer[^slot]
			}
		}
		return fn
	}
}

// declare makes a variable visible from here on.
func (c *compiler) declare(name string) *local {
	l := &local{name: name, owner: c, slot: c.slots, hides: c.names[name]}
	c.names[name] = l
	c.visible = append(c.visible, l)
	c.slots++
	c.maxSlots = max(c.maxSlots, c.slots)
	return l
}

// set gives a variable its first value.
func (l *local) set(f *frame, v Value) {
	if l.shared {
		f.charge(2)
		v = &cell{v}
	}
	f.slots[l.slot] = v
}

// lookUp returns the variable that a name means here, or nil if it is a global.
func (c *compiler) lookUp(name string) *local { return c.names[name] }

// find returns a variable's local slot or its upvalue index. The other result is -1.
func (c *compiler) find(l *local) (slot, place int) {
	if l.owner == c {
		return l.slot, -1
	}
	l.shared = true
	if len(l.uses) == 0 || l.uses[len(l.uses)-1].by != c {
		l.uses = append(l.uses, use{c, len(c.outer)})
		c.outer = append(c.outer, l)
	}
	return -1, l.uses[len(l.uses)-1].place
}

// enter begins a syntax node: it adds one step to the block's cost and checks the nesting depth.
func (c *compiler) enter(line int) {
	c.steps++
	c.level++
	c.deepest = max(c.deepest, c.level)
	if c.level > maxLevel {
		c.fail(line, "chunk has too many syntax levels")
	}
}

func (c *compiler) exit() { c.level-- }

package lua

import (
	"math"
	"strings"

	"github.com/yuin/gopher-lua/ast"
)

// operation compiles an expression with an operator.
func (c *compiler) operation(node ast.Expr) expression {
	switch n := node.(type) {
	case *ast.LogicalOpExpr:
		left, right, and := c.value(n.Lhs), c.value(n.Rhs), n.Operator == "and"
		return func(f *frame) Value {
			if v := left(f); truth(v) != and {
				return v
			}
			return right(f)
		}
	case *ast.RelationalOpExpr:
		return c.comparison(n)
	case *ast.StringConcatOpExpr:
		return c.concatenation(n)
	case *ast.ArithmeticOpExpr, *ast.UnaryMinusOpExpr:
		compute := c.arithmetic(n)
		return func(f *frame) Value { return compute(f).boxed() }
	case *ast.UnaryNotOpExpr:
		value := c.value(n.Expr)
		return func(f *frame) Value { return !truth(value(f)) }
	case *ast.UnaryLenOpExpr:
		value, at := c.value(n.Expr), c.site(n.Expr)
		return func(f *frame) Value {
			switch v := value(f).(type) {
			case string:
				return number(float64(len(v)))
			case *Table:
				return number(float64(v.Len()))
			default:
				f.blame("get length of", v, at)
				return nil
			}
		}
	}
	c.fail(node.Line(), "unexpected symbol")
	return nil
}

// arithmetic has what an operator does, and its metamethod.
type arithmetic struct {
	do    func(r *Run, x, y float64) float64
	event string
}

var arithmetics = map[string]*arithmetic{
	"+": {func(_ *Run, x, y float64) float64 { return x + y }, "__add"},
	"-": {func(_ *Run, x, y float64) float64 { return x - y }, "__sub"},
	"*": {func(_ *Run, x, y float64) float64 { return float64(x * y) }, "__mul"},
	"/": {func(_ *Run, x, y float64) float64 { return x / y }, "__div"},
	"%": {func(_ *Run, x, y float64) float64 { return modulo(x, y) }, "__mod"},
	"^": {(*Run).pow, "__pow"},
	"u": {func(_ *Run, x, _ float64) float64 { return -x }, "__unm"},
}

// modulo rounds the product, so that no architecture uses a fused multiply-add.
func modulo(x, y float64) float64 { return x - float64(math.Floor(x/y)*y) }

// operand is a value within arithmetic. Unlike in a Value, a number needs no allocation there.
type operand struct {
	isNumber bool
	number   float64
	other    Value
}

func (o operand) boxed() Value {
	if o.isNumber {
		return number(o.number)
	}
	return o.other
}

func unboxed(v Value) operand {
	n, isNumber := v.(float64)
	return operand{isNumber, n, v}
}

// operand compiles a side of an arithmetic operator.
func (c *compiler) operand(node ast.Expr) func(f *frame) operand {
	switch node.(type) {
	case *ast.ArithmeticOpExpr, *ast.UnaryMinusOpExpr:
		c.enter(node.Line())
		defer c.exit()
		return c.arithmetic(node)
	}
	value := c.value(node)
	return func(f *frame) operand { return unboxed(value(f)) }
}

// arithmetic compiles a binary arithmetic operator, or the unary minus.
func (c *compiler) arithmetic(node ast.Expr) func(f *frame) operand {
	n, binary := node.(*ast.ArithmeticOpExpr)
	if !binary {
		n = &ast.ArithmeticOpExpr{Operator: "u", Lhs: node.(*ast.UnaryMinusOpExpr).Expr}
	}
	left, from := c.operand(n.Lhs), c.site(n.Lhs)
	right, with := left, from
	if binary {
		right, with = c.operand(n.Rhs), c.site(n.Rhs)
	}
	operator := arithmetics[n.Operator]
	return func(f *frame) operand {
		x := left(f)
		y := x
		if binary {
			free := f.free
			if !x.isNumber {
				f.keep(x.other)
			}
			y = right(f)
			f.free = free
		}
		if x.isNumber && y.isNumber {
			return operand{isNumber: true, number: operator.do(f.Run, x.number, y.number)}
		}
		return unboxed(f.coerce(operator, x.boxed(), y.boxed(), from, with))
	}
}

// coerce applies an operator to values of which at least one is no number.
func (f *frame) coerce(operator *arithmetic, x, y Value, from, with *site) Value {
	a, ok := f.toNumber(x)
	if ok {
		if b, too := f.toNumber(y); too {
			return number(operator.do(f.Run, a, b))
		}
	}
	if v, done := f.event(operator.event, x, y); done {
		return v
	}
	if ok {
		f.blame("perform arithmetic on", y, with)
	}
	f.blame("perform arithmetic on", x, from)
	return nil
}

// concatenation joins a whole chain of ".." at once.
func (c *compiler) concatenation(n *ast.StringConcatOpExpr) expression {
	values, sites := []expression{c.value(n.Lhs)}, []*site{c.site(n.Lhs)}
	right := n.Rhs
	for {
		c.steps++
		more, ok := right.(*ast.StringConcatOpExpr)
		if !ok {
			break
		}
		values, sites = append(values, c.value(more.Lhs)), append(sites, c.site(more.Lhs))
		right = more.Rhs
	}
	values, sites = append(values, c.value(right)), append(sites, c.site(right))
	return func(f *frame) Value {
		free := f.free
		operands := f.take(len(values))
		for i, value := range values {
			operands[i] = value(f)
		}
		v := f.join(operands, sites)
		f.free = free
		return v
	}
}

// join concatenates from the right, as Lua does. Metamethods may see what was joined so far.
func (f *frame) join(operands []Value, sites []*site) Value {
	end := len(operands)
	for {
		start, size := end, 0
		for start > 0 {
			s, ok := f.toString(operands[start-1])
			if !ok {
				break
			}
			operands[start-1] = s
			size += len(s)
			start--
		}
		if end-start > 1 {
			f.spendCopy(size)
			var b strings.Builder
			b.Grow(size)
			for _, s := range operands[start:end] {
				b.WriteString(s.(string))
			}
			operands[start], end = b.String(), start+1
		}
		if end == 1 {
			return operands[0]
		}
		x, y := operands[end-2], operands[end-1]
		v, done := f.event("__concat", x, y)
		if !done {
			if _, ok := ToString(x); ok {
				f.blame("concatenate", y, sites[end-1])
			}
			f.blame("concatenate", x, sites[end-2])
		}
		operands[end-2] = v
		end--
	}
}

func (c *compiler) comparison(n *ast.RelationalOpExpr) expression {
	left, right, at := c.value(n.Lhs), c.value(n.Rhs), &site{line: n.Line()}
	switch n.Operator {
	case "==":
		return func(f *frame) Value { return f.equal(f.both(left, right)) }
	case "~=":
		return func(f *frame) Value { return !f.equal(f.both(left, right)) }
	case "<":
		return func(f *frame) Value {
			x, y := f.both(left, right)
			return f.less(at, x, y)
		}
	case "<=":
		return func(f *frame) Value {
			x, y := f.both(left, right)
			return f.lessOrEqual(at, x, y)
		}
	case ">":
		return func(f *frame) Value {
			x, y := f.both(left, right)
			return f.less(at, y, x)
		}
	}
	return func(f *frame) Value {
		x, y := f.both(left, right)
		return f.lessOrEqual(at, y, x)
	}
}

func (r *Run) equal(x, y Value) bool {
	if r.same(x, y) {
		return true
	}
	a, ok := x.(*Table)
	b, too := y.(*Table)
	if !ok || !too {
		return false
	}
	event := r.meta(a, "__eq")
	return event != nil && r.same(event, r.meta(b, "__eq")) &&
		truth(first(r.call(event, []Value{x, y})))
}

func (r *Run) less(at *site, x, y Value) bool {
	switch a := x.(type) {
	case float64:
		if b, ok := y.(float64); ok {
			return a < b
		}
	case string:
		if b, ok := y.(string); ok {
			r.Spend(min(len(a), len(b)) / 64)
			return a < b
		}
	}
	return r.order(at, "__lt", x, y)
}

func (r *Run) lessOrEqual(at *site, x, y Value) bool {
	switch a := x.(type) {
	case float64:
		if b, ok := y.(float64); ok {
			return a <= b
		}
	case string:
		if b, ok := y.(string); ok {
			r.Spend(min(len(a), len(b)) / 64)
			return a <= b
		}
	}
	if r.meta(x, "__le") == nil && r.meta(x, "__lt") != nil {
		return !r.order(at, "__lt", y, x)
	}
	return r.order(at, "__le", x, y)
}

// order compares x and y with their shared metamethod. at is nil if a native function is comparing.
func (r *Run) order(at *site, event string, x, y Value) bool {
	handler := r.meta(x, event)
	if handler != nil && r.same(handler, r.meta(y, event)) {
		return truth(first(r.call(handler, []Value{x, y})))
	}
	level := 0
	if at != nil {
		r.frame.site, level = at, 1
	}
	a, b := typeName(x), typeName(y)
	if a == b {
		panic(r.error(level, "attempt to compare two "+a+" values"))
	}
	panic(r.error(level, "attempt to compare "+a+" with "+b))
}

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
	case *ast.ArithmeticOpExpr:
		return c.arithmetic(n.Operator, n.Lhs, n.Rhs)
	case *ast.UnaryMinusOpExpr:
		return c.arithmetic("u", n.Expr, n.Expr)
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

// arithmetics has what an operator does, and its metamethod.
var arithmetics = map[string]struct {
	do    func(r *Run, x, y float64) float64
	event string
}{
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

func (c *compiler) arithmetic(operator string, lhs, rhs ast.Expr) expression {
	left, from := c.value(lhs), c.site(lhs)
	right, with := left, from
	unary := operator == "u"
	if !unary {
		right, with = c.value(rhs), c.site(rhs)
	}
	do, event := arithmetics[operator].do, arithmetics[operator].event
	return func(f *frame) Value {
		x := left(f)
		y := x
		if !unary {
			y = f.after(x, right)
		}
		a, ok := x.(float64)
		b, too := y.(float64)
		if ok && too {
			return number(do(f.Run, a, b))
		}
		a, ok = f.toNumber(x)
		if ok {
			b, too = f.toNumber(y)
			if too {
				return number(do(f.Run, a, b))
			}
		}
		if v, done := f.event(event, x, y); done {
			return v
		}
		if ok {
			f.blame("perform arithmetic on", y, with)
		}
		f.blame("perform arithmetic on", x, from)
		return nil
	}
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

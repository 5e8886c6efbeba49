package lua

import "github.com/yuin/gopher-lua/ast"

// isOpen reports whether an expression can have any number of values.
func isOpen(node ast.Expr) bool {
	switch n := node.(type) {
	case *ast.FuncCallExpr:
		return !n.AdjustRet
	case *ast.Comma3Expr:
		return !n.AdjustRet
	}
	return false
}

// value compiles an expression of which one value is used.
func (c *compiler) value(node ast.Expr) expression {
	c.enter(node.Line())
	defer c.exit()
	switch n := node.(type) {
	case *ast.NilExpr:
		return constant(nil)
	case *ast.TrueExpr:
		return constant(true)
	case *ast.FalseExpr:
		return constant(false)
	case *ast.StringExpr:
		return constant(n.Value)
	case *ast.NumberExpr:
		f, ok := parseNumber(n.Value)
		if !ok {
			c.fail(n.Line(), "malformed number near '%s'", n.Value)
		}
		return constant(number(f))
	case *ast.IdentExpr:
		return c.variable(n)
	case *ast.AttrGetExpr:
		return c.field(n)
	case *ast.FunctionExpr:
		return c.function(n)
	case *ast.TableExpr:
		return c.table(n)
	case *ast.FuncCallExpr, *ast.Comma3Expr:
		values := c.open(n)
		return func(f *frame) Value {
			if results := values(f); len(results) > 0 {
				return results[0]
			}
			return nil
		}
	}
	return c.operation(node)
}

func constant(v Value) expression { return func(*frame) Value { return v } }

func (c *compiler) variable(n *ast.IdentExpr) expression {
	l := c.lookUp(n.Value)
	if l == nil {
		at := &site{line: n.Line()}
		return func(f *frame) Value {
			v := f.env.globals.Get(n.Value)
			if v == nil {
				f.fail(at, "Script attempted to access nonexistent global variable '%s'", n.Value)
			}
			return v
		}
	}
	slot, place := c.find(l)
	if slot < 0 {
		return func(f *frame) Value { return f.outer[place].value }
	}
	return func(f *frame) Value {
		v := f.slots[slot]
		if shared, ok := v.(*cell); ok {
			return shared.value
		}
		return v
	}
}

// site returns how errors name the value of an expression.
func (c *compiler) site(node ast.Expr) *site {
	at := &site{line: node.Line()}
	switch n := node.(type) {
	case *ast.IdentExpr:
		at.name, at.kind = n.Value, "global"
		if l := c.lookUp(n.Value); l != nil {
			at.kind = "local"
			if l.owner != c {
				at.kind = "upvalue"
			}
		}
	case *ast.AttrGetExpr:
		at.kind, at.name = "field", "?"
		if key, ok := n.Key.(*ast.StringExpr); ok {
			at.name = key.Value
		}
	}
	return at
}

func (c *compiler) field(n *ast.AttrGetExpr) expression {
	object, key, at := c.value(n.Object), c.value(n.Key), c.site(n.Object)
	return func(f *frame) Value {
		o, k := f.both(object, key)
		if t, ok := o.(*Table); ok {
			if v := f.get(t, k); v != nil {
				return v
			}
		}
		return f.index(at, o, k)
	}
}

// values compiles a list of expressions, optionally preceded by first: see call.
func (c *compiler) values(first expression, nodes []ast.Expr) expressions {
	var rest expressions
	if n := len(nodes); n > 0 && isOpen(nodes[n-1]) {
		nodes, rest = nodes[:n-1], c.open(nodes[n-1])
	}
	var all []expression
	if first != nil {
		all = append(all, first)
	}
	for _, node := range nodes {
		all = append(all, c.value(node))
	}
	if len(all) == 0 && rest != nil {
		return rest
	}
	return func(f *frame) []Value {
		values := f.take(len(all))
		for i, value := range all {
			values[i] = value(f)
		}
		if rest == nil {
			return values
		}
		more := rest(f) // may alias the slice that take returns next
		f.Spend(len(more))
		joined := f.take(len(all) + len(more))
		copy(joined[len(all):], more)
		copy(joined, values)
		return joined
	}
}

// open compiles a call or "...".
func (c *compiler) open(node ast.Expr) expressions {
	if n, ok := node.(*ast.FuncCallExpr); ok {
		return c.call(n)
	}
	if !c.rest {
		c.fail(node.Line(), "cannot use '...' outside a vararg function near '...'")
	}
	return func(f *frame) []Value { return f.rest }
}

func (c *compiler) call(n *ast.FuncCallExpr) expressions {
	c.enter(n.Line())
	defer c.exit()
	if n.Method != "" {
		return c.method(n)
	}
	function, args, at := c.value(n.Func), c.values(nil, n.Args), c.site(n.Func)
	return func(f *frame) []Value {
		free := f.free
		fn := function(f)
		f.keep(fn)
		values := args(f)
		f.site = at
		results := f.call(fn, values)
		f.free = free
		return results
	}
}

func (c *compiler) method(n *ast.FuncCallExpr) expressions {
	object, from := c.value(n.Receiver), c.site(n.Receiver)
	args := c.values((*frame).takeSelf, n.Args)
	at := &site{line: n.Line(), kind: "method", name: n.Method}
	return func(f *frame) []Value {
		free := f.free
		self := object(f)
		function := f.index(from, self, n.Method)
		f.keep(function)
		f.self = self
		values := args(f)
		f.site = at
		results := f.call(function, values)
		f.free = free
		return results
	}
}

// takeSelf returns the receiver of a method call. The frame forgets it, as no census looks there.
func (f *frame) takeSelf() Value {
	self := f.self
	f.self = nil
	return self
}

func (c *compiler) table(n *ast.TableExpr) expression {
	type field struct{ key, value expression }
	var fields []field
	var items []ast.Expr
	at := &site{line: n.Line()}
	for _, f := range n.Fields {
		if f.Key == nil {
			items = append(items, f.Value)
			continue
		}
		fields = append(fields, field{c.value(f.Key), c.value(f.Value)})
	}
	values := c.values(nil, items)
	return func(f *frame) Value {
		f.spendBytes(TableBytes + 32*len(fields))
		if len(fields) > linear {
			f.charge(32 * len(fields)) // for the map
		}
		f.Allocate((PairBytes - 32) * len(fields))
		t, free := new(Table), f.free
		f.keep(t)
		for _, field := range fields {
			key := field.key(f)
			f.site = at
			f.checkKey(key)
			f.set(t, key, f.after(key, field.value))
		}
		if len(items) > 0 {
			all := values(f)
			f.Spend(1 + 4*len(all))
			t.fill(all)
			f.Allocate(SlotBytes * len(all))
		}
		f.free = free
		return t
	}
}

// assignment stores values from the last to the first, after all were computed.
func (c *compiler) assignment(n *ast.AssignStmt) statement {
	if len(n.Lhs) == 1 && len(n.Rhs) == 1 {
		prepare, store := c.target(n.Lhs[0])
		value := c.value(n.Rhs[0])
		return func(f *frame) signal {
			o, k := prepare(f)
			free := f.free
			f.keep(o)
			store(f, o, k, f.after(k, value))
			f.free = free
			return next
		}
	}
	prepares := make([]func(*frame) (o, k Value), len(n.Lhs))
	stores := make([]func(f *frame, o, k, v Value), len(n.Lhs))
	for i, node := range n.Lhs {
		prepares[i], stores[i] = c.target(node)
	}
	values := c.values(nil, n.Rhs)
	return func(f *frame) signal {
		free := f.free
		f.chargeValues(2 * len(stores))
		places := f.take(2 * len(prepares))
		for i, prepare := range prepares {
			places[2*i], places[2*i+1] = prepare(f)
		}
		results := values(f)
		computed := f.take(len(stores))
		clear(computed[copy(computed, results):])
		for i := len(stores) - 1; i >= 0; i-- {
			stores[i](f, places[2*i], places[2*i+1], computed[i])
		}
		f.free = free
		return next
	}
}

// target compiles an assignment's left side. prepare evaluates its table and key; store assigns.
func (c *compiler) target(node ast.Expr) (prepare func(*frame) (o, k Value),
	store func(f *frame, o, k, v Value)) {
	if n, ok := node.(*ast.AttrGetExpr); ok {
		object, key, at := c.value(n.Object), c.value(n.Key), c.site(n.Object)
		return func(f *frame) (o, k Value) { return f.both(object, key) },
			func(f *frame, o, k, v Value) { f.setIndex(at, o, k, v) }
	}
	n := node.(*ast.IdentExpr)
	prepare = func(*frame) (o, k Value) { return nil, nil }
	l := c.lookUp(n.Value)
	if l == nil {
		at := &site{line: n.Line()}
		return prepare, func(f *frame, _, _, v Value) { f.setIndex(at, f.env.globals, n.Value, v) }
	}
	slot, place := c.find(l)
	if slot < 0 {
		return prepare, func(f *frame, _, _, v Value) { f.outer[place].value = v }
	}
	return prepare, func(f *frame, _, _, v Value) {
		if shared, ok := f.slots[slot].(*cell); ok {
			shared.value = v
		} else {
			f.slots[slot] = v
		}
	}
}

// definition compiles "function a.b:c() … end".
func (c *compiler) definition(n *ast.FuncDefStmt) statement {
	target := n.Name.Func
	if n.Name.Method != "" {
		n.Func.ParList.Names = append([]string{"self"}, n.Func.ParList.Names...)
		key := &ast.StringExpr{Value: n.Name.Method}
		target = &ast.AttrGetExpr{Object: n.Name.Receiver, Key: key}
		target.SetLine(n.Line())
	}
	prepare, store := c.target(target)
	function := c.value(n.Func)
	return func(f *frame) signal {
		o, k := prepare(f)
		store(f, o, k, function(f))
		return next
	}
}

package lua

import (
	"slices"

	"github.com/yuin/gopher-lua/ast"
)

// block compiles statements with a scope of their own. Each time they run they spend their steps.
func (c *compiler) block(nodes []ast.Stmt) statement {
	defer c.scope()()
	return c.sequence(nodes)
}

// scope opens a lexical scope, and returns the function that closes it.
func (c *compiler) scope() (end func()) {
	visible, slots := len(c.visible), c.slots
	return func() {
		for _, l := range slices.Backward(c.visible[visible:]) {
			c.names[l.name] = l.hides
		}
		c.visible, c.slots = c.visible[:visible], slots
	}
}

// sequence compiles statements in the current scope.
func (c *compiler) sequence(nodes []ast.Stmt) statement {
	around := c.steps
	c.steps = 2
	all := make([]statement, len(nodes))
	for i, node := range nodes {
		all[i] = c.statement(node)
	}
	steps := c.steps
	c.steps = around
	return func(f *frame) signal {
		f.Spend(steps)
		for _, run := range all {
			if s := run(f); s != next {
				return s
			}
		}
		return next
	}
}

func (c *compiler) statement(node ast.Stmt) statement {
	c.enter(node.Line())
	defer c.exit()
	switch n := node.(type) {
	case *ast.LocalAssignStmt:
		return c.local(n)
	case *ast.AssignStmt:
		return c.assignment(n)
	case *ast.FuncCallStmt:
		call := c.call(n.Expr.(*ast.FuncCallExpr))
		return func(f *frame) signal {
			call(f)
			return next
		}
	case *ast.FuncDefStmt:
		return c.definition(n)
	case *ast.IfStmt:
		condition, then, otherwise := c.value(n.Condition), c.block(n.Then), c.block(n.Else)
		return func(f *frame) signal {
			if truth(condition(f)) {
				return then(f)
			}
			return otherwise(f)
		}
	case *ast.DoBlockStmt:
		return c.block(n.Stmts)
	case *ast.ReturnStmt:
		return c.results(n)
	case *ast.BreakStmt:
		if c.loops == 0 {
			c.fail(n.Line(), "no loop to break near '<eof>'")
		}
		return func(*frame) signal { return leave }
	}
	c.loops++
	defer func() { c.loops-- }()
	switch n := node.(type) {
	case *ast.WhileStmt:
		return c.while(n)
	case *ast.RepeatStmt:
		return c.repeat(n)
	case *ast.NumberForStmt:
		return c.count(n)
	case *ast.GenericForStmt:
		return c.iterate(n)
	}
	c.fail(node.Line(), "'=' expected near 'goto'") // Lua 5.1 has no labels
	return nil
}

func (c *compiler) results(n *ast.ReturnStmt) statement {
	if len(n.Exprs) == 1 && !isOpen(n.Exprs[0]) {
		value := c.value(n.Exprs[0])
		return func(f *frame) signal {
			f.results = f.one(value(f))
			return finished
		}
	}
	values := c.values(nil, n.Exprs)
	return func(f *frame) signal {
		f.results = values(f)
		return finished
	}
}

// condition compiles a loop's condition. It spends its own steps.
func (c *compiler) condition(node ast.Expr) func(f *frame) bool {
	around := c.steps
	c.steps = 0
	value := c.value(node)
	steps := c.steps
	c.steps = around
	return func(f *frame) bool {
		f.Spend(steps)
		return truth(value(f))
	}
}

// afterLoop returns the signal of a loop whose block ended with s.
func (s signal) afterLoop() signal {
	if s == leave {
		return next
	}
	return s
}

func (c *compiler) while(n *ast.WhileStmt) statement {
	condition, run := c.condition(n.Condition), c.block(n.Stmts)
	return func(f *frame) signal {
		for condition(f) {
			if s := run(f); s != next {
				return s.afterLoop()
			}
		}
		return next
	}
}

// repeat differs in that the condition sees the variables of the block.
func (c *compiler) repeat(n *ast.RepeatStmt) statement {
	defer c.scope()()
	run, condition := c.sequence(n.Stmts), c.condition(n.Condition)
	return func(f *frame) signal {
		for {
			if s := run(f); s != next {
				return s.afterLoop()
			}
			if condition(f) {
				return next
			}
		}
	}
}

func (c *compiler) count(n *ast.NumberForStmt) statement {
	first, limit := c.value(n.Init), c.value(n.Limit)
	step := func(*frame) Value { return 1.0 }
	if n.Step != nil {
		step = c.value(n.Step)
	}
	at := &site{line: n.Line()}
	defer c.scope()()
	variable := c.declare(n.Name)
	run := c.block(n.Stmts)
	return func(f *frame) signal {
		free := f.free
		a, b := f.both(first, limit)
		f.keep(a)
		d := f.after(b, step)
		f.free = free
		i, end, by := f.bound(at, a, "initial value"), f.bound(at, b, "limit"), f.bound(at, d, "step")
		for ; by > 0 && i <= end || by <= 0 && i >= end; i += by {
			variable.set(f, number(i))
			if s := run(f); s != next {
				return s.afterLoop()
			}
		}
		return next
	}
}

// bound returns a number of a for statement.
func (f *frame) bound(at *site, v Value, what string) float64 {
	n, ok := f.toNumber(v)
	if !ok {
		f.fail(at, "'for' %s must be a number", what)
	}
	return n
}

func (c *compiler) iterate(n *ast.GenericForStmt) statement {
	values := c.values(nil, n.Exprs)
	at := &site{line: n.Line()}
	defer c.scope()()
	variables := make([]*local, len(n.Names))
	for i, name := range n.Names {
		variables[i] = c.declare(name)
	}
	run := c.block(n.Stmts)
	loop := func(f *frame, start []Value) signal {
		for {
			f.site = at
			results := f.call(start[0], start[1:])
			if len(results) == 0 || results[0] == nil {
				return next
			}
			start[2] = results[0]
			f.chargeValues(len(variables))
			for i, l := range variables {
				var v Value
				if i < len(results) {
					v = results[i]
				}
				l.set(f, v)
			}
			if s := run(f); s != next {
				return s.afterLoop()
			}
		}
	}
	return func(f *frame) signal {
		var start [3]Value // iterator function, state and control variable
		free := f.free
		copy(start[:], values(f))
		f.free = free
		f.keep(start[0])
		f.keep(start[1])
		s := loop(f, start[:])
		f.free = free
		return s
	}
}

func (c *compiler) local(n *ast.LocalAssignStmt) statement {
	if n.LastLine() != 0 { // "local function": its name is in scope in its own body
		variable := c.declare(n.Names[0])
		function := c.value(n.Exprs[0])
		return func(f *frame) signal {
			variable.set(f, nil)
			if v := function(f); variable.shared {
				f.slots[variable.slot].(*cell).value = v
			} else {
				f.slots[variable.slot] = v
			}
			return next
		}
	}
	if len(n.Names) == 1 && len(n.Exprs) == 1 {
		value := c.value(n.Exprs[0])
		variable := c.declare(n.Names[0])
		return func(f *frame) signal {
			variable.set(f, value(f))
			return next
		}
	}
	values := c.values(nil, n.Exprs)
	variables := make([]*local, len(n.Names))
	for i, name := range n.Names {
		variables[i] = c.declare(name)
	}
	return func(f *frame) signal {
		free := f.free
		f.chargeValues(len(variables))
		results := values(f)
		for i, l := range variables {
			var v Value
			if i < len(results) {
				v = results[i]
			}
			l.set(f, v)
		}
		f.free = free
		return next
	}
}

package cluster

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"

	"wirepaxos/paxos"
)

// tableKeys has the keys that a cluster.toml may have, by table; "" is outside of all tables.
var tableKeys = map[string]map[string]bool{
	"": keysOf(document{}), "node": keysOf(nodeTable{}), "timing": timingKeys(), "groups": {},
}

// keysOf returns the keys that go-toml takes for the fields of a struct.
func keysOf(table any) map[string]bool {
	keys := map[string]bool{}
	for _, field := range reflect.VisibleFields(reflect.TypeOf(table)) {
		key := cmp.Or(field.Tag.Get("toml"), strings.ToLower(field.Name))
		if field.IsExported() && !field.Anonymous && key != "-" {
			keys[key] = true
		}
	}
	return keys
}

func timingKeys() map[string]bool {
	keys := map[string]bool{}
	for _, t := range new(Timing).fields() {
		keys[t.key] = true
	}
	return keys
}

// readKeys records the line of every key: "window", "timing.lease", "node[2].mac", and "node[2]"
// for the table itself. It stops at the first unknown key or excess node, because go-toml takes
// quadratic time in their number. It leaves syntax errors to go-toml.
func (f *File) readKeys(data []byte) error {
	x := keyIndex{lines: make(map[string]int), last: 1}
	x.parser.Reset(data)
	table, nodes := "", 0
	for x.fault == "" && x.parser.NextExpression() {
		switch e := x.parser.Expression(); e.Kind {
		case unstable.KeyValue:
			x.keyValue(table, e)
		case unstable.Table:
			table = x.key("", e)
		case unstable.ArrayTable:
			table = x.element(x.key("", e), nodes, e.Child())
			nodes++
		}
	}
	if x.fault != "" {
		return &Error{File: f.Name, Line: x.last, Text: x.fault}
	}
	f.lines = x.lines
	return nil
}

type keyIndex struct {
	parser unstable.Parser
	lines  map[string]int
	last   int // line of the last node, which begins at offset
	offset uint32
	fault  string // in the last line; "": none
}

// line returns the line of a node. Nodes must be passed in the order of the document.
func (x *keyIndex) line(n *unstable.Node) int {
	x.last += bytes.Count(x.parser.Data()[x.offset:n.Raw.Offset], []byte("\n"))
	x.offset = n.Raw.Offset
	return x.last
}

// key notes the line of an expression's key, which may have dots, and returns its path.
func (x *keyIndex) key(table string, e *unstable.Node) (path string) {
	path = table
	for keys := e.Key(); keys.Next() && x.fault == ""; {
		key, line := string(keys.Node().Data), x.line(keys.Node())
		x.check(path, key)
		if path != "" {
			path += "."
		}
		path += key
		if x.lines[path] == 0 {
			x.lines[path] = line
		}
	}
	return path
}

// check checks that a table may have a key.
func (x *keyIndex) check(table, key string) {
	name, _, _ := strings.Cut(table, "[")
	known, isTable := tableKeys[name]
	switch {
	case !isTable || known[key]: // go-toml itself rejects a table in place of a value
	case known[strings.ToLower(key)]: // go-toml would accept the wrong case
		x.fault = fmt.Sprintf("key %q is unknown: write it in lower case", key)
	default:
		x.fault = fmt.Sprintf("key %q is unknown: take it out, or correct its spelling", key)
	}
}

// keyValue notes the lines of a key and of the keys in its value.
func (x *keyIndex) keyValue(table string, e *unstable.Node) { x.value(x.key(table, e), e.Value()) }

// value notes the lines of the keys in an inline table, or in an array of them.
func (x *keyIndex) value(path string, v *unstable.Node) {
	elements := 0
	for children := v.Children(); children.Next() && x.fault == ""; {
		switch child := children.Node(); child.Kind {
		case unstable.KeyValue:
			x.keyValue(path, child)
		case unstable.InlineTable:
			x.value(x.element(path, elements, child), child)
			elements++
		}
	}
}

// element notes the line of a table in an array, which begins at a node, and returns its path.
func (x *keyIndex) element(array string, number int, begin *unstable.Node) (path string) {
	path = fmt.Sprintf("%s[%d]", array, number)
	x.lines[path] = x.line(begin)
	if maximum := paxos.MaxNodes - 1; number >= maximum && x.fault == "" {
		x.fault = fmt.Sprintf("%s number %d is one too many: write at most %d", array, number+1,
			maximum)
	}
	return path
}

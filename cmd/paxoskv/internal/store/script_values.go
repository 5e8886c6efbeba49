package store

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/lua"
)

// scriptReader turns a reply into a value for scripts.
type scriptReader struct {
	lua.Call
	data []byte
}

// line takes the rest of a line.
func (r *scriptReader) line() string {
	line, rest, _ := bytes.Cut(r.data, []byte("\r\n"))
	r.data = rest
	chargeNew(r.Run, len(line)+len("$\r\n"))
	return string(line)
}

// fieldTableBytes is the size of a table that stands for a status, an error or a type of RESP3.
const fieldTableBytes = lua.TableBytes + 2*lua.PairBytes

// minShared is the length from which equal strings of replies share their memory.
const minShared = 64

// text consumes a bulk string of the given size. One that the script has just got takes no memory.
func (r *scriptReader) text(size int) string {
	content, recent := r.data[:size], r.Recent[:]
	r.data = r.data[size+len("\r\n"):]
	if size < minShared {
		chargeNew(r.Run, size)
		return string(content)
	}
	i := slices.Index(recent, borrow(content))
	if i < 0 {
		chargeNew(r.Run, size)
		i = len(recent) - 1
		recent[i] = string(content)
	}
	text := recent[i]
	copy(recent[1:], recent[:i])
	recent[0] = text
	return text
}

func (r *scriptReader) value() lua.Value {
	r.Spend(3)
	kind := r.data[0]
	r.data = r.data[1:]
	line := r.line()
	switch kind {
	case '$', ':', '_', '#':
	case '*':
		r.Allocate(lua.TableBytes)
	default:
		r.Allocate(fieldTableBytes)
	}
	switch kind {
	case '+':
		return field("ok", line)
	case '-':
		return commandError(line)
	case '_':
		return nil
	case '#':
		return line == "t"
	case '(':
		return field("big_number", line)
	case ':', ',':
		number, _ := strconv.ParseFloat(line, 64)
		if kind == ',' {
			charge(r.Run, tableSteps+floatSteps(line)/luaStepSteps)
			return field("double", number)
		}
		return number
	}
	size, _ := strconv.Atoi(line)
	switch {
	case size < 0:
		return false
	case kind == '$':
		return r.text(size)
	case kind == '=':
		text := r.text(size)
		t := field("format", text[:3])
		t.Set("string", text[4:])
		return field("verbatim_string", t)
	case kind == '%':
		return field("map", r.pairs(size, r.value))
	case kind == '~':
		return field("set", r.pairs(size, func() lua.Value { return true }))
	}
	r.Allocate(size * lua.SlotBytes)
	values := make([]lua.Value, size)
	for i := range values {
		values[i] = r.value()
	}
	return lua.NewList(values)
}

func (r *scriptReader) pairs(n int, value func() lua.Value) *lua.Table {
	r.Allocate(lua.TableBytes + n*lua.PairBytes)
	t := new(lua.Table)
	for range n {
		key := r.value()
		t.Set(key, value())
	}
	return t
}

// scriptReply writes what a script returned.
type scriptReply struct {
	*Replies
	run      *lua.Run
	protocol int // of the script
	depth    int
}

// maxReplyDepth bounds how deeply a reply can be nested.
const maxReplyDepth = 1000

func (w *scriptReply) value(v lua.Value) {
	w.run.Spend(3)
	if _, isString := v.(string); !isString { // Text charges for a string
		w.pay(maxLineBytes)
	}
	switch v := v.(type) {
	case string:
		w.run.Spend(lua.CopySteps(w.run.Level, len(v)))
		w.Text(v)
	case float64:
		w.Int(lua.ToInt(v))
	case bool:
		w.bool(v)
	case *lua.Table:
		w.depth++
		if w.depth > maxReplyDepth {
			w.Error("ERR reached lua stack limit")
		} else {
			w.table(v)
		}
		w.depth--
	default:
		w.Null()
	}
}

// maxLineBytes is about the size of a number or of the head of an array in a reply.
const maxLineBytes = 16

// pay charges the budget for bytes of the reply. Below feature level 10 the steps bound them.
func (w *scriptReply) pay(bytes int) {
	if w.run.Level >= feature.SizedBudget {
		w.charge(0, bytes)
	}
}

func (w *scriptReply) bool(yes bool) {
	switch {
	case w.protocol == 3 && w.Protocol == 3 && yes:
		w.line('#', "t")
	case w.protocol == 3 && w.Protocol == 3:
		w.line('#', "f")
	case yes || w.protocol == 3:
		w.Bool(yes)
	default:
		w.Null()
	}
}

// field returns a string field of a table. It charges each time, since a reply may repeat a table.
func (w *scriptReply) field(t *lua.Table, name string) (text string, ok bool) {
	text, ok = t.Get(name).(string)
	charge(w.run, 1+len(text)/4)
	w.pay(len(text))
	return text, ok
}

func (w *scriptReply) table(t *lua.Table) {
	if text, ok := w.field(t, "err"); ok {
		w.Error(singleLine(strings.TrimRight(text, "\r\n")))
		return
	}
	if text, ok := w.field(t, "ok"); ok {
		w.Simple(singleLine(text))
		return
	}
	if f, ok := t.Get("double").(float64); ok {
		w.Double(f)
		return
	}
	if pairs, ok := t.Get("map").(*lua.Table); ok {
		w.Map(w.run.Count(pairs))
		for key, value := range pairs.All() {
			w.value(key)
			w.value(value)
		}
		return
	}
	if elements, ok := t.Get("set").(*lua.Table); ok {
		w.Set(w.run.Count(elements))
		for key := range elements.All() {
			w.value(key)
		}
		return
	}
	if text, ok := w.field(t, "big_number"); ok {
		w.bigNumber(lineBreaks.Replace(text))
		return
	}
	if verbatim, ok := t.Get("verbatim_string").(*lua.Table); ok {
		format, ok := w.field(verbatim, "format")
		text, too := w.field(verbatim, "string")
		if ok && too {
			w.verbatim(format, text)
			return
		}
	}
	n := 0
	for t.Get(float64(n+1)) != nil {
		n++
	}
	w.run.Spend(n)
	w.Array(n)
	for i := range n {
		w.value(t.Get(float64(i + 1)))
	}
}

func (w *scriptReply) bigNumber(text string) {
	if w.Protocol == 3 {
		w.line('(', text)
	} else {
		w.Text(text)
	}
}

func (w *scriptReply) verbatim(format, text string) {
	if w.Protocol == 3 {
		text = fmt.Sprintf("%-3.3s:%s", format, text)
		w.number('=', int64(len(text)))
		w.Buffer = append(append(w.Buffer, text...), '\r', '\n')
	} else {
		w.Text(text)
	}
}

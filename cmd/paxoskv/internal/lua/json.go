package lua

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

var jsonFunctions = map[string]Native{
	"decode":                 jsonDecode,
	"decode_invalid_numbers": func(c Call) []Value { return c.jsonFlag(&c.json.decodeInvalid) },
	"decode_max_depth":       func(c Call) []Value { return c.jsonNumber(1, &c.json.decodeDepth) },
	"encode":                 jsonEncode,
	"encode_invalid_numbers": func(c Call) []Value { return c.jsonFlag(&c.json.encodeInvalid) },
	"encode_keep_buffer":     func(c Call) []Value { return c.jsonFlag(&c.json.keepBuffer) },
	"encode_max_depth":       func(c Call) []Value { return c.jsonNumber(1, &c.json.encodeDepth) },
	"encode_number_precision": func(c Call) []Value {
		return c.jsonNumber(1, &c.json.precision)
	},
	"encode_sparse_array": func(c Call) []Value {
		c.jsonFlag(&c.json.convert)
		c.jsonNumber(2, &c.json.ratio)
		c.jsonNumber(3, &c.json.safe)
		return c.all(c.json.convert, number(float64(c.json.ratio)), number(float64(c.json.safe)))
	},
}

// jsonOptions are the cjson settings. Unlike in Redis, they last for one script.
type jsonOptions struct {
	convert, keepBuffer          bool
	encodeInvalid, decodeInvalid bool
	ratio, safe                  int
	encodeDepth, decodeDepth     int
	precision                    int
}

func newJSON() jsonOptions {
	return jsonOptions{keepBuffer: true, decodeInvalid: true, ratio: 2, safe: 10, encodeDepth: 1000,
		decodeDepth: 1000, precision: 14}
}

// maxJSONDepth bounds what a script may ask for, since nesting takes stack.
const maxJSONDepth = 10000

func (c Call) jsonFlag(option *bool) []Value {
	if c.Arg(1) != nil {
		*option = truth(c.Arg(1)) && c.Arg(1) != "off"
	}
	return c.one(*option)
}

func (c Call) jsonNumber(i int, option *int) []Value {
	if c.Arg(i) != nil {
		n := c.integer(i)
		if lowest := max(2-i, 0); n < lowest || n > math.MaxInt32 {
			why := fmt.Sprintf("expected integer between %d and %d", lowest, math.MaxInt32)
			c.failArgument(i, why)
		}
		*option = n
	}
	return c.one(number(float64(*option)))
}

// jsonWriter appends the JSON of values.
type jsonWriter struct {
	Call
	out []byte
}

func jsonEncode(c Call) []Value {
	if len(c.Args) != 1 {
		c.failArgument(1, "expected 1 argument")
	}
	w := jsonWriter{Call: c}
	w.value(c.Args[0], 0)
	return c.text(string(w.out))
}

func (w *jsonWriter) value(v Value, depth int) {
	w.Spend(4)
	w.Allocate(16) // a number or a keyword, and punctuation
	switch v := v.(type) {
	case nil, Null:
		w.out = append(w.out, "null"...)
	case bool:
		w.out = fmt.Append(w.out, v)
	case string:
		w.string(v)
	case float64:
		if !w.json.encodeInvalid && (math.IsNaN(v) || math.IsInf(v, 0)) {
			w.Fail("Cannot serialise number: must not be NaN or Inf")
		}
		w.number(v)
	case *Table:
		w.table(v, depth+1)
	default:
		w.Fail("Cannot serialise %s: type not supported", typeName(v))
	}
}

func (w *jsonWriter) number(f float64) {
	w.charge(2 * fractionSteps) // and for its bytes
	w.out = append(w.out, FormatFloat(f, 'g', min(w.json.precision, 16))...)
}

func (w *jsonWriter) table(t *Table, depth int) {
	if depth > min(w.json.encodeDepth, maxJSONDepth) {
		w.Fail("Cannot serialise, excessive nesting (%d)", depth)
	}
	separator := byte('[')
	if size := w.arraySize(t); size > 0 {
		for i := 1; i <= size; i++ {
			w.out = append(w.out, separator)
			separator = ','
			w.value(t.Get(float64(i)), depth)
		}
		w.out = append(w.out, ']')
		return
	}
	separator = '{'
	for key, value := range t.All() {
		w.out = append(w.out, separator)
		separator = ','
		switch key := key.(type) {
		case string:
			w.string(key)
		case float64:
			w.out = append(w.out, '"')
			w.number(key)
			w.out = append(w.out, '"')
		default:
			w.Fail("Cannot serialise %s: table key must be a number or string", typeName(key))
		}
		w.out = append(w.out, ':')
		w.value(value, depth)
	}
	if separator == '{' {
		w.out = append(w.out, '{')
	}
	w.out = append(w.out, '}')
}

// arraySize returns up to which key an array goes, or 0 if a table is an object.
func (w *jsonWriter) arraySize(t *Table) int {
	items, highest := 0, 0.0
	w.Spend((len(t.array) + len(t.pairs)) / 4)
	for _, v := range t.array {
		if v != nil {
			items++
		}
	}
	highest = float64(len(t.array))
	for _, p := range t.pairs {
		if p.value == nil {
			continue
		}
		f, ok := p.key.(float64)
		if !ok || f < 1 || f != math.Trunc(f) {
			return 0
		}
		items++
		highest = math.Max(highest, f)
	}
	o := w.json
	if o.ratio > 0 && highest > float64(items*o.ratio) && highest > float64(o.safe) {
		if !o.convert {
			w.Fail("Cannot serialise table: excessively sparse array")
		}
		return 0
	}
	return int(math.Min(highest, 1<<40))
}

// A character of escaped is written as a backslash and the letter at the same index.
const (
	escaped       = "\b\t\n\f\r\"\\/"
	escapeLetters = `btnfr"\/`
)

func (w *jsonWriter) string(s string) {
	w.spendBytes(len(s))
	w.chargeWrite(len(s))
	w.out = append(w.out, '"')
	for {
		i := strings.IndexFunc(s, func(r rune) bool {
			return r < ' ' || r == '"' || r == '\\' || r == '/' || r == 127
		})
		if i < 0 {
			break
		}
		w.charge(1)
		w.out = append(w.out, s[:i]...)
		if place := strings.IndexByte(escaped, s[i]); place >= 0 {
			w.out = append(w.out, '\\', escapeLetters[place])
		} else {
			w.charge(8)
			w.Allocate(2 * len(`\u0000`))
			w.out = fmt.Appendf(w.out, "\\u%04x", s[i])
		}
		s = s[i+1:]
	}
	w.out = append(append(w.out, s...), '"')
}

// jsonReader reads JSON as lua-cjson does, with its errors. It has the last token.
type jsonReader struct {
	Call
	data  string
	at    int // where the token begins
	next  int // where the next one does
	kind  string
	value Value // the string, the number, or an error message
	depth int
}

func jsonDecode(c Call) []Value {
	if len(c.Args) != 1 {
		c.failArgument(1, "expected 1 argument")
	}
	r := &jsonReader{Call: c, data: c.string(1)}
	c.chargeParse(len(r.data))
	if len(r.data) > 1 && (r.data[0] == 0 || r.data[1] == 0) {
		r.Fail("JSON parser does not support UTF-16 or UTF-32")
	}
	r.advance()
	v := r.read()
	r.advance()
	if r.kind != "T_END" {
		r.expected("the end")
	}
	return c.one(v)
}

func (r *jsonReader) expected(what string) {
	found := r.kind
	if found == "T_ERROR" {
		found = r.value.(string)
	}
	r.Fail("Expected %s but found %s at character %d", what, found, r.at+1)
}

// read returns the value that begins with the last token.
func (r *jsonReader) read() Value {
	switch r.kind {
	case "T_STRING", "T_NUMBER", "T_BOOLEAN", "T_NULL":
		return r.value
	case "T_OBJ_BEGIN", "T_ARR_BEGIN":
		r.depth++
		if r.depth > min(r.json.decodeDepth, maxJSONDepth) {
			r.Fail("Found too many nested data structures (%d) at character %d", r.depth, r.next)
		}
		defer func() { r.depth-- }()
		r.spendBytes(96)
		if r.kind == "T_OBJ_BEGIN" {
			return r.object()
		}
		return r.array()
	}
	r.expected("value")
	return nil
}

func (r *jsonReader) object() Value {
	t := new(Table)
	r.advance()
	if r.kind == "T_OBJ_END" {
		return t
	}
	for ; ; r.advance() {
		if r.kind != "T_STRING" {
			r.expected("object key string")
		}
		key := r.value
		r.advance()
		if r.kind != "T_COLON" {
			r.expected("colon")
		}
		r.advance()
		r.put(t, key, r.read())
		r.advance()
		if r.kind == "T_OBJ_END" {
			return t
		}
		if r.kind != "T_COMMA" {
			r.expected("comma or object end")
		}
	}
}

func (r *jsonReader) array() Value {
	t := new(Table)
	r.advance()
	if r.kind == "T_ARR_END" {
		return t
	}
	for ; ; r.advance() {
		r.Spend(4)
		r.Allocate(SlotBytes)
		t.array = append(t.array, r.read())
		r.advance()
		if r.kind == "T_ARR_END" {
			return t
		}
		if r.kind != "T_COMMA" {
			r.expected("comma or array end")
		}
	}
}

// jsonWords are tokens that are always the same.
var jsonWords = []struct {
	text, kind string
	value      Value
}{
	{"{", "T_OBJ_BEGIN", nil}, {"}", "T_OBJ_END", nil}, {"[", "T_ARR_BEGIN", nil},
	{"]", "T_ARR_END", nil}, {",", "T_COMMA", nil}, {":", "T_COLON", nil},
	{"true", "T_BOOLEAN", true}, {"false", "T_BOOLEAN", false}, {"null", "T_NULL", Null{}},
}

// advance reads the next token.
func (r *jsonReader) advance() {
	rest := strings.TrimLeft(r.data[r.next:], " \t\n\r")
	r.at = len(r.data) - len(rest)
	r.next = r.at
	r.Spend(1)
	if rest == "" {
		r.kind = "T_END"
		return
	}
	if rest[0] == '"' {
		r.string()
		return
	}
	for _, word := range jsonWords {
		if strings.HasPrefix(rest, word.text) {
			r.kind, r.value, r.next = word.kind, word.value, r.at+len(word.text)
			return
		}
	}
	size := numberSize(rest)
	f, ok := r.parseNumber(rest[:size])
	if !ok || !r.json.decodeInvalid && strings.ContainsAny(rest[:size], "xXiInN") {
		r.kind, r.value = "T_ERROR", "invalid token"
		if strings.IndexByte("0123456789+-", rest[0]) >= 0 {
			r.value = "invalid number"
		}
		return
	}
	r.kind, r.value, r.next = "T_NUMBER", number(f), r.at+size
}

// numberSize returns how long a number at the beginning of s is, as strtod reads it.
func numberSize(s string) int {
	i := 0
	skip := func(set string) (skipped bool) {
		start := i
		for i < len(s) && strings.IndexByte(set, s[i]) >= 0 {
			i++
		}
		return i > start
	}
	if s[0] == '-' || s[0] == '+' {
		i++
	}
	for _, word := range []string{"infinity", "inf", "nan"} {
		if len(s) >= i+len(word) && strings.EqualFold(s[i:i+len(word)], word) {
			return i + len(word)
		}
	}
	digits := "0123456789"
	if strings.HasPrefix(s[i:], "0x") || strings.HasPrefix(s[i:], "0X") {
		i += 2
		digits += "abcdefABCDEF"
	}
	skip(digits)
	if i < len(s) && s[i] == '.' {
		i++
		skip(digits)
	}
	end := i
	if len(digits) == 10 && i < len(s) && s[i]|0x20 == 'e' {
		i++
		if i < len(s) && (s[i] == '-' || s[i] == '+') {
			i++
		}
		if skip(digits) {
			end = i
		}
	}
	return end
}

// string reads a string token. Invalid UTF-8 is kept unchanged.
func (r *jsonReader) string() {
	var out []byte
	for i := r.at + 1; ; {
		rest := r.data[i:]
		plain := strings.IndexAny(rest, `"\`)
		if plain < 0 {
			r.kind, r.value, r.at = "T_ERROR", "unexpected end of string", len(r.data)
			return
		}
		if rest[plain] == '"' {
			r.next = i + plain + 1
			r.kind, r.value = "T_STRING", string(append(out, rest[:plain]...))
			r.spendBytes(r.next - r.at)
			return
		}
		out = append(out, rest[:plain]...)
		i += plain
		char, size, wrong := unescape(r.data[i:])
		if wrong != "" {
			r.kind, r.value, r.at = "T_ERROR", wrong, i
			return
		}
		out = utf8.AppendRune(out, char)
		i += size
	}
}

// unescape decodes the escape sequence at the start of s.
func unescape(s string) (char rune, size int, wrong string) {
	if len(s) < 2 {
		return 0, 0, "invalid escape code"
	}
	if s[1] == 'u' {
		char, ok := hexadecimal(s)
		if ok && utf16.IsSurrogate(char) {
			low, _ := hexadecimal(s[6:])
			char, size = utf16.DecodeRune(char, low), 6
			ok = char != utf8.RuneError
		}
		if !ok {
			return 0, 0, "invalid unicode escape code"
		}
		return char, size + 6, ""
	}
	if place := strings.IndexByte(escapeLetters, s[1]); place >= 0 {
		return rune(escaped[place]), 2, ""
	}
	return 0, 0, "invalid escape code"
}

// hexadecimal reads \uXXXX.
func hexadecimal(s string) (char rune, ok bool) {
	if len(s) < 6 || s[0] != '\\' || s[1] != 'u' {
		return 0, false
	}
	n, err := strconv.ParseUint(s[2:6], 16, 16)
	return rune(n), err == nil
}

// Package printable keeps other people's text from steering a terminal, forging a line, or spoiling
// XML. It writes control characters and bytes that are not UTF-8 as Go does in a string: \n, \x1b.
// Tabs and backslashes stay, so escaping twice changes nothing more.
package printable

import (
	"reflect"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Line returns text as one line.
func Line(text string) string {
	var b strings.Builder
	copied := 0
	for at := 0; at < len(text); {
		r, size := utf8.DecodeRuneInString(text[at:])
		if isControl(r) || (r == utf8.RuneError && size == 1) {
			quoted := strconv.QuoteToASCII(text[at : at+size])
			b.WriteString(text[copied:at])
			b.WriteString(quoted[1 : len(quoted)-1])
			copied = at + size
		}
		at += size
	}
	if copied == 0 {
		return text
	}
	return b.String() + text[copied:]
}

// isControl also covers the characters that reorder or break a line, and those that XML forbids.
func isControl(r rune) bool {
	if r <= unicode.MaxLatin1 {
		return unicode.IsControl(r) && r != '\t'
	}
	return unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp,
		unicode.Noncharacter_Code_Point)
}

// Lines is Line for a text that keeps its line feeds.
func Lines(text string) string {
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = Line(lines[i])
	}
	return strings.Join(lines, "\n")
}

// Fields applies Line to all strings that a pointer reaches through exported fields, slices and
// maps. It is for a value that was decoded from JSON.
func Fields(pointer any) { escape(reflect.ValueOf(pointer)) }

func escape(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(Line(v.String()))
	case reflect.Pointer:
		escape(v.Elem())
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			escape(v.Index(i))
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				escape(value)
			}
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			value := escaped(v.MapIndex(key))
			v.SetMapIndex(key, reflect.Value{})
			v.SetMapIndex(escaped(key), value)
		}
	}
}

// escaped is escape for a value that cannot be set.
func escaped(v reflect.Value) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	escape(copied)
	return copied
}

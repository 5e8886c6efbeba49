package rdb

import (
	"fmt"
	"math"
	"slices"
	"strconv"
)

// value reads a value of some form.
func (d *decoder) value(form byte) (v Value) {
	if !d.knows(form) {
		d.unknown("values", form)
		return v
	}
	switch form {
	case formString:
		return Value{Kind: "string", Text: d.bytes()}
	case formList, formListZiplist, formZiplists, formListpacks:
		return Value{Kind: "list", Elements: d.elements(form)}
	case formSet, formIntset, formSetListpack:
		return Value{Kind: "set", Elements: d.elements(form)}
	case formHash, formHashZiplist, formHashListpack:
		v = Value{Kind: "hash", Elements: d.elements(form)}
		d.expect(len(v.Elements)%2 == 0, "a field has no value")
	case formValkeyHash, formTimedHash, formTimedPack:
		return Value{Kind: "hash", Elements: d.timedHash(form)}
	case formZset, formZsetText, formZsetZiplist, formZsetListpack:
		return d.zset(form)
	case formStream1, formStream2, formStream3, formStream4, formStream5:
		return Value{Kind: "stream", Stream: d.stream(form)}
	case formModule:
		d.unsupported = "values of the module type " + d.module()
	case formArray:
		d.skipArray()
		d.unsupported = "arrays"
	default:
		d.unknown("values", form)
	}
	return v
}

// knows reports whether a type byte means to the data's writer what it means to value.
func (d *decoder) knows(form byte) bool {
	switch {
	case form < formValkeyHash:
		return true
	case d.version >= valkeyVersion:
		return form == formValkeyHash
	case form == formArray:
		return d.importing
	}
	return form != formValkeyHash
}

// unknown fails at a type byte or an opcode. Nothing says how long its data is.
func (d *decoder) unknown(what string, code byte) {
	writer := "Redis"
	if d.version >= valkeyVersion {
		writer = "Valkey"
	}
	d.fail(fmt.Errorf("paxoskv cannot read %s of type %d in %s's RDB version %d: remove such data "+
		"from the source, or use a newer paxoskv", what, code, writer, d.version))
}

// skipArray skips an array of Redis 8.8: a count, perhaps the position of ARINSERT, and elements
// with an index and a tag each.
func (d *decoder) skipArray() {
	const text, integer, float, shortText = 0, 1, 2, 3
	n := d.number()
	if d.number() != 0 {
		d.number()
	}
	for ; n > 0 && d.ok(); n-- {
		d.number()
		switch d.number() {
		case text, shortText:
			d.bytes()
		case integer, float:
			d.fixed(8)
		default:
			d.expect(false, "an array is malformed")
		}
	}
}

// isEmpty reports whether a value is an empty collection, which cannot be a key.
func (v *Value) isEmpty() bool {
	return v.Kind != "string" && v.Kind != "stream" && len(v.Elements) == 0
}

// elements reads a value that is only a row of strings.
func (d *decoder) elements(form byte) (all []string) {
	switch form {
	case formList, formSet:
		d.repeat(func() { all = append(all, d.text()) })
	case formHash:
		d.repeat(func() { all = append(all, d.text(), d.text()) })
	case formIntset:
		return d.intset()
	case formListZiplist, formHashZiplist, formZsetZiplist:
		return d.ziplist(nil)
	case formSetListpack, formHashListpack, formZsetListpack:
		return d.listpack(nil)
	case formZiplists:
		d.repeat(func() { all = d.ziplist(all) })
	case formListpacks:
		const plain, pack = 1, 2
		d.repeat(func() {
			if node := d.number(); node == plain {
				all = append(all, d.text())
			} else if d.expect(node == pack, "a part of a list has an unknown form") {
				all = d.listpack(all)
			}
		})
	}
	return all
}

// timedHash reads a hash whose fields may have expiry times.
func (d *decoder) timedHash(form byte) (all []string) {
	add := func(field, value string, expires bool) {
		all = append(all, field, value)
		if expires {
			d.unsupported = "fields of hashes that expire"
		}
	}
	if form == formValkeyHash {
		d.repeat(func() { add(d.text(), d.text(), d.int64() != -1) })
		return all
	}
	d.int64() // the first expiry time
	if form == formTimedHash {
		d.repeat(func() {
			expires := d.number() != 0
			add(d.text(), d.text(), expires)
		})
		return all
	}
	for triple := range slices.Chunk(d.listpack(nil), 3) {
		if d.expect(len(triple) == 3, "a field has no value") {
			add(triple[0], triple[1], triple[2] != "0")
		}
	}
	return all
}

func (d *decoder) zset(form byte) Value {
	v := Value{Kind: "zset"}
	add := func(member string, score float64) {
		d.expect(!math.IsNaN(score), noScore)
		v.Elements, v.Scores = append(v.Elements, member), append(v.Scores, score)
	}
	switch form {
	case formZset:
		d.repeat(func() { add(d.text(), math.Float64frombits(uint64(d.int64()))) })
	case formZsetText:
		d.repeat(func() { add(d.text(), d.textScore()) })
	default:
		for pair := range slices.Chunk(d.elements(form), 2) {
			if d.expect(len(pair) == 2, "a member has no score") {
				add(pair[0], d.score(pair[1]))
			}
		}
	}
	return v
}

const noScore = "a score is no number"

func (d *decoder) score(text string) float64 {
	if d.parse != nil {
		d.parse(text)
	}
	f, err := strconv.ParseFloat(text, 64)
	d.expect(err == nil, noScore)
	return f
}

// textScore reads a Redis 3 score: a length-prefixed string, or a special length alone.
func (d *decoder) textScore() float64 {
	switch n := d.byte(); n {
	case 253:
		return math.NaN()
	case 254:
		return math.Inf(1)
	case 255:
		return math.Inf(-1)
	default:
		return d.score(string(d.raw(uint64(n))))
	}
}

// module skips a module's data and returns the name of its type.
func (d *decoder) module() string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	var name [9]byte
	id := d.number()
	for i := range name {
		name[i] = letters[id>>(58-6*i)&63]
	}
	const end, signed, unsigned, float, double, text = 0, 1, 2, 3, 4, 5
	for item := d.number(); item != end; item = d.number() {
		switch item {
		case signed, unsigned:
			d.number()
		case float:
			d.fixed(4)
		case double:
			d.fixed(8)
		case text:
			d.bytes()
		default:
			d.expect(false, "the data of a module is malformed")
		}
	}
	return string(name[:])
}

package store

import (
	"errors"
	"strconv"
)

var hashCommands = []commandRow{
	{"hdel", -3, Writes | Fast, 1, 1, 1, removeElements[*hash]},
	{"hexists", 3, Reads | Fast, 1, 1, 1, hasField},
	{"hget", 3, Reads | Fast, 1, 1, 1, getField},
	{"hgetall", 2, Reads, 1, 1, 1, getAllFields},
	{"hincrby", 4, Writes | MayGrow | Fast, 1, 1, 1, incrementField},
	{"hincrbyfloat", 4, Writes | MayGrow | Fast, 1, 1, 1, incrementFieldByFloat},
	{"hkeys", 2, Reads, 1, 1, 1, getAllFields},
	{"hlen", 2, Reads | Fast, 1, 1, 1, countElements[*hash]},
	{"hmget", -3, Reads | Fast, 1, 1, 1, getFields},
	{"hmset", -4, Writes | MayGrow | Fast, 1, 1, 1, setFields},
	{"hrandfield", -2, Reads, 1, 1, 1, randomFields},
	{"hscan", -3, Reads, 1, 1, 1, scanFields},
	{"hset", -4, Writes | MayGrow | Fast, 1, 1, 1, setFields},
	{"hsetnx", 4, Writes | MayGrow | Fast, 1, 1, 1, setNewField},
	{"hstrlen", 3, Reads | Fast, 1, 1, 1, fieldLength},
	{"hvals", 2, Reads, 1, 1, 1, getAllFields},
}

// hash is the value of a hash.
type hash struct {
	fields dict[string]
	bytes  int // of fields and their values
}

func newHash() *hash                 { return new(hash) }
func (*hash) kind() string           { return "hash" }
func (*hash) packedKind() packedKind { return packedHash }
func (h *hash) content() []byte      { return h.fields.small }
func (h *hash) len() int             { return h.fields.len() }
func (h *hash) size() int            { return h.bytes + treeSize + h.len()*itemSize }
func (h *hash) clone() value         { return &hash{h.fields.copy(), h.bytes} }

func (h *hash) save(w *encoder) {
	w.number(uint64(h.len()))
	h.fields.each(func(field, value string) bool {
		w.text(field)
		w.text(value)
		return true
	})
}

func loadHash(d *decoder) value {
	h := newHash()
	for n := d.number(); n > 0 && !d.failed; n-- {
		field := borrowIfShort(d.bytes())
		h.set(field, borrowIfShort(d.bytes()))
	}
	return h
}

// set reports whether the field is new.
func (h *hash) set(field, value string) (isNew bool) {
	if h.fields.reserve(len(field) + len(value)) {
		field, value = cloneIfShort(field), cloneIfShort(value)
	}
	old, replaced := h.fields.set(field, value)
	if !replaced {
		h.bytes += len(field)
	}
	h.bytes += len(value) - len(old)
	return !replaced
}

func (h *hash) remove(field string) bool {
	old, removed := h.fields.remove(field)
	if removed {
		h.bytes -= len(field) + len(old)
	}
	return removed
}

// noHash stands for the hash of a key that is not there. It is never changed.
var noHash = newHash()

func hasField(c *call) error {
	h, err := findOr(c, c.args[1], noHash)
	if err == nil {
		_, ok := h.fields.get(borrow(c.args[2]))
		c.out.Bool(ok)
	}
	return err
}

func getField(c *call) error {
	h, err := findOr(c, c.args[1], noHash)
	if err == nil {
		c.replyField(h, c.args[2])
	}
	return err
}

func (c *call) replyField(h *hash, field []byte) {
	if value, ok := h.fields.get(borrow(field)); ok {
		c.out.Text(value)
	} else {
		c.out.Null()
	}
}

func getFields(c *call) error {
	h, err := findOr(c, c.args[1], noHash)
	if err != nil {
		return err
	}
	c.replyEach(c.args[2:], func(field []byte) { c.replyField(h, field) }, func(field []byte) int {
		value, _ := h.fields.get(borrow(field))
		return len(value)
	})
	return nil
}

// getAllFields is HGETALL, HKEYS and HVALS.
func getAllFields(c *call) error {
	h, err := findOr(c, c.args[1], noHash)
	if err != nil {
		return err
	}
	showsFields, showsValues := c.command.Name != "hvals", c.command.Name != "hkeys"
	if showsFields && showsValues {
		c.out.Map(h.len())
	} else {
		c.out.Array(h.len())
	}
	h.fields.each(func(field, value string) bool {
		if showsFields {
			c.out.Text(field)
		}
		if showsValues {
			c.out.Text(value)
		}
		return true
	})
	return nil
}

func fieldLength(c *call) error {
	h, err := findOr(c, c.args[1], noHash)
	if err == nil {
		value, _ := h.fields.get(borrow(c.args[2]))
		c.out.Int(int64(len(value)))
	}
	return err
}

// setFields is HSET and HMSET, which differ in their replies.
func setFields(c *call) error {
	if len(c.args)%2 != 0 {
		return errArity(c.command.Name)
	}
	h, err := edit(c, c.args[1], newHash)
	if err != nil {
		return err
	}
	created := 0
	for i := 2; i < len(c.args); i += 2 {
		if h.set(borrowIfShort(c.args[i]), borrowIfShort(c.args[i+1])) {
			created++
		}
	}
	if c.command.Name == "hmset" {
		c.out.Simple("OK")
	} else {
		c.out.Int(int64(created))
	}
	return nil
}

func setNewField(c *call) error {
	field := borrowIfShort(c.args[2])
	h, err := findOr(c, c.args[1], noHash)
	if err != nil {
		return err
	}
	_, exists := h.fields.get(field)
	if !exists {
		h, err = edit(c, c.args[1], newHash)
		if err != nil {
			return err
		}
		h.set(field, borrowIfShort(c.args[3]))
	}
	c.out.Bool(!exists)
	return nil
}

func incrementField(c *call) error {
	n, err := parseInt(c.args[3])
	if err != nil {
		return err
	}
	h, err := findOr(c, c.args[1], noHash)
	if err != nil {
		return err
	}
	var old int64
	if value, ok := h.fields.get(borrow(c.args[2])); ok {
		old, err = parseInt([]byte(value[:min(len(value), maxIntLen+1)]))
		if err != nil {
			return errors.New("ERR hash value is not an integer")
		}
	}
	sum, err := add(old, n)
	if err != nil {
		return err
	}
	c.out.Int(sum)
	return c.storeField(strconv.FormatInt(sum, 10))
}

func incrementFieldByFloat(c *call) error {
	n, err := c.parseExtended(c.args[3])
	if err != nil {
		return err
	}
	if n.IsInf() {
		return errors.New("ERR value is NaN or Infinity")
	}
	h, err := findOr(c, c.args[1], noHash)
	if err != nil {
		return err
	}
	value, ok := h.fields.get(borrow(c.args[2]))
	if !ok {
		value = "0"
	}
	old, err := c.parseExtended([]byte(value))
	if err != nil {
		return errors.New("ERR hash value is not a float")
	}
	sum, err := c.addExtended(old, n)
	if err != nil {
		return err
	}
	c.out.Bulk(sum)
	return c.storeField(string(sum))
}

func (c *call) storeField(value string) error {
	h, err := edit(c, c.args[1], newHash)
	if err == nil {
		h.set(borrowIfShort(c.args[2]), value)
	}
	return err
}

func randomFields(c *call) error {
	d, err := parseSample(c.args[2:], "withvalues")
	if err != nil {
		return err
	}
	h, err := findOr(c, c.args[1], noHash)
	if err != nil {
		return err
	}
	replySample(c, d, &h.fields, c.out.Text, func(value string) int { return len(value) })
	return nil
}

func scanFields(c *call) error {
	return scanElements(c, func(h *hash) *dict[string] { return &h.fields },
		func(value string) string { return value })
}

package store

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strconv"
)

var stringCommands = []commandRow{
	{"append", 3, Writes | MayGrow | Fast, 1, 1, 1, appendString},
	{"decr", 2, Writes | MayGrow | Fast, 1, 1, 1, func(c *call) error { return c.add(-1) }},
	{"decrby", 3, Writes | MayGrow | Fast, 1, 1, 1, decrementBy},
	{"get", 2, Reads | Fast, 1, 1, 1, getString},
	{"getdel", 2, Writes | Fast, 1, 1, 1, getAndDelete},
	{"getex", -2, Writes | Fast, 1, 1, 1, getAndExpire},
	{"getrange", 4, Reads, 1, 1, 1, getRange},
	{"getset", 3, Writes | MayGrow | Fast, 1, 1, 1, getAndSet},
	{"incr", 2, Writes | MayGrow | Fast, 1, 1, 1, func(c *call) error { return c.add(1) }},
	{"incrby", 3, Writes | MayGrow | Fast, 1, 1, 1, incrementBy},
	{"incrbyfloat", 3, Writes | MayGrow | Fast, 1, 1, 1, incrementByFloat},
	{"lcs", -3, Reads, 1, 2, 1, longestCommon},
	{"mget", -2, Reads | Fast, 1, -1, 1, getStrings},
	{"mset", -3, Writes | MayGrow, 1, -1, 2, setStrings},
	{"msetnx", -3, Writes | MayGrow, 1, -1, 2, setNewStrings},
	{"psetex", 4, Writes | MayGrow, 1, 1, 1, setForMilliseconds},
	{"set", -3, Writes | MayGrow, 1, 1, 1, setString},
	{"setex", 4, Writes | MayGrow, 1, 1, 1, setForSeconds},
	{"setnx", 3, Writes | MayGrow | Fast, 1, 1, 1, setNewString},
	{"setrange", 4, Writes | MayGrow, 1, 1, 1, setRange},
	{"strlen", 2, Reads | Fast, 1, 1, 1, stringLength},
	{"substr", 4, Reads, 1, 1, 1, getRange},
}

// text is the value of a string.
type text struct{ bytes []byte }

func (*text) kind() string         { return "string" }
func (*text) len() int             { return 1 } // an empty string is not deleted
func (t *text) size() int          { return len(t.bytes) }
func (t *text) clone() value       { return &text{bytes.Clone(t.bytes)} }
func (t *text) save(w *encoder)    { w.bytes(t.bytes) }
func newText(content []byte) *text { return &text{append([]byte{}, content...)} }
func newEmptyText() *text          { return newText(nil) }

// maxText is the length of the longest string.
const maxText = 512 << 20

// extend makes a string at least length bytes long. What is added is zero.
func (t *text) extend(length int) {
	if missing := length - len(t.bytes); missing > 0 {
		t.bytes = append(t.bytes, make([]byte, missing)...)
	}
}

// editText is edit for a string that the command extends to length bytes at least.
func (c *call) editText(key []byte, length int) (*text, error) {
	old, err := c.findText(key)
	if err != nil {
		return nil, err
	}
	c.payForGrowth(len(old), length)
	return edit(c, key, newEmptyText)
}

// replyText writes the string that a key has, or null.
func (c *call) replyText(key []byte) error {
	t, err := c.findText(key)
	switch {
	case err != nil:
		return err
	case t == nil:
		c.out.Null()
	default:
		c.out.Bulk(t)
	}
	return nil
}

func getString(c *call) error { return c.replyText(c.args[1]) }

func getStrings(c *call) error {
	c.replyEach(c.args[1:], func(key []byte) {
		if c.replyText(key) != nil { // it has another type
			c.out.Null()
		}
	}, func(key []byte) int {
		t, _ := c.findText(key)
		return len(t)
	})
	return nil
}

// replyEach writes an array with a reply for each name. A small request can name a large value many
// times, so once the array is large it first checks the rest with size, a lower bound on a reply.
func (c *call) replyEach(names [][]byte, write func(name []byte), size func(name []byte) int) {
	c.out.Array(len(names))
	for large := len(c.out.Buffer) + largeReply; len(names) > 0 && len(c.out.Buffer) < large; {
		write(names[0])
		names = names[1:]
	}
	bytes, hits, misses := 0, c.hits, c.misses
	for _, name := range names {
		bytes += size(name)
	}
	if bytes > 0 && !c.out.holds(bytes) {
		return
	}
	c.hits, c.misses = hits, misses
	for _, name := range names {
		write(name)
	}
}

func getAndDelete(c *call) error {
	err := c.replyText(c.args[1])
	if err == nil {
		c.delete(c.args[1])
	}
	return err
}

func getAndSet(c *call) error {
	err := c.replyText(c.args[1])
	if err == nil {
		c.setText(c.args[1], c.args[2], expiry{})
	}
	return err
}

func setNewString(c *call) error {
	isNew := !c.slot(c.args[1]).exists()
	if isNew {
		c.setText(c.args[1], c.args[2], expiry{})
	}
	c.out.Bool(isNew)
	return nil
}

func setStrings(c *call) error {
	if len(c.args)%2 == 0 {
		return errArity(c.command.Name)
	}
	for i := 1; i < len(c.args); i += 2 {
		c.setText(c.args[i], c.args[i+1], expiry{})
	}
	c.out.Simple("OK")
	return nil
}

func setNewStrings(c *call) error {
	if len(c.args)%2 == 0 {
		return errArity(c.command.Name)
	}
	for i := 1; i < len(c.args); i += 2 {
		if c.slot(c.args[i]).exists() {
			c.out.Bool(false)
			return nil
		}
	}
	for i := 1; i < len(c.args); i += 2 {
		c.setText(c.args[i], c.args[i+1], expiry{})
	}
	c.out.Bool(true)
	return nil
}

func stringLength(c *call) error {
	t, err := c.findText(c.args[1])
	if err == nil {
		c.out.Int(int64(len(t)))
	}
	return err
}

func appendString(c *call) error {
	key, more := c.args[1], c.args[2]
	old, err := c.findText(key)
	switch {
	case err != nil:
		return err
	case len(old)+len(more) > maxText:
		return errTooLong
	}
	c.payForGrowth(len(old), len(old)+len(more))
	t, err := edit(c, key, newEmptyText)
	if err == nil {
		c.undo.keep(t, 0, 0)
		t.bytes = append(t.bytes, more...)
		c.out.Int(int64(len(t.bytes)))
	}
	return err
}

func getRange(c *call) error {
	first, err := parseInt(c.args[2])
	if err != nil {
		return err
	}
	last, err := parseInt(c.args[3])
	if err != nil {
		return err
	}
	t, err := c.findText(c.args[1])
	if err != nil {
		return err
	}
	from, to := span(first, last, int64(len(t)))
	if isReversed(first, last) {
		to = from
	}
	c.out.Bulk(t[from:to])
	return nil
}

func setRange(c *call) error {
	key, part := c.args[1], c.args[3]
	offset, err := parseInt(c.args[2])
	if err != nil {
		return err
	}
	if offset < 0 {
		return errors.New("ERR offset is out of range")
	}
	old, err := c.findText(key)
	if err != nil {
		return err
	}
	if len(part) == 0 {
		c.out.Int(int64(len(old)))
		return nil
	}
	if offset > maxText-int64(len(part)) {
		return errTooLong
	}
	t, err := c.editText(key, int(offset)+len(part))
	if err == nil {
		c.undo.keep(t, int(offset), int(offset)+len(part))
		t.extend(int(offset) + len(part))
		copy(t.bytes[offset:], part)
		c.out.Int(int64(len(t.bytes)))
	}
	return err
}

// setOptions are the options of SET and GETEX.
type setOptions struct {
	onlyNew, onlyOld bool   // NX and XX
	get              bool   // reply the old value
	lifetime         string // keepttl, persist, a key of timeForms, or none
	amount           []byte // of time
}

// timeForm is the unit and origin of a time argument.
type timeForm struct {
	scale    int64 // milliseconds
	absolute bool  // since 1970, not from now on
}

var timeForms = map[string]timeForm{
	"ex": {1000, false}, "px": {1, false}, "exat": {1000, true}, "pxat": {1, true},
}

// setWords interns the option names, to avoid an allocation.
var setWords = map[string]string{"nx": "nx", "xx": "xx", "get": "get", "keepttl": "keepttl",
	"persist": "persist", "ex": "ex", "px": "px", "exat": "exat", "pxat": "pxat"}

func parseSetOptions(args [][]byte, isSet bool) (o setOptions, err error) {
	for len(args) > 0 {
		option := inAnyCase(setWords, args[0])
		args = args[1:]
		_, isTime := timeForms[option]
		switch {
		case isSet && option == "nx" && !o.onlyOld:
			o.onlyNew = true
		case isSet && option == "xx" && !o.onlyNew:
			o.onlyOld = true
		case isSet && option == "get":
			o.get = true
		case o.lifetime != "" && o.lifetime != option:
			return o, errSyntax
		case isTime && len(args) > 0:
			o.lifetime, o.amount, args = option, args[0], args[1:]
		case isSet && option == "keepttl", !isSet && option == "persist":
			o.lifetime = option
		default:
			return o, errSyntax
		}
	}
	return o, nil
}

// end returns the expiry time in Unix milliseconds, or 0 if none is given.
func (o *setOptions) end(c *call) (at int64, err error) {
	form, isTime := timeForms[o.lifetime]
	if !isTime {
		return 0, nil
	}
	at, err = parseInt(o.amount)
	if err != nil {
		return 0, err
	}
	if at <= 0 || at > math.MaxInt64/form.scale {
		return 0, errExpireTime(c)
	}
	at *= form.scale
	if !form.absolute {
		if at > math.MaxInt64-c.wall() {
			return 0, errExpireTime(c)
		}
		at += c.wall()
	}
	return at, nil
}

func errExpireTime(c *call) error {
	return fmt.Errorf("ERR invalid expire time in '%s' command", c.command.Name)
}

func setString(c *call) error {
	if len(c.args) == 3 {
		c.setText(c.args[1], c.args[2], expiry{})
		c.out.Simple("OK")
		return nil
	}
	o, err := parseSetOptions(c.args[3:], true)
	if err != nil {
		return err
	}
	return c.setWith(o, c.args[2])
}

func setForSeconds(c *call) error {
	return c.setWith(setOptions{lifetime: "ex", amount: c.args[2]}, c.args[3])
}

func setForMilliseconds(c *call) error {
	return c.setWith(setOptions{lifetime: "px", amount: c.args[2]}, c.args[3])
}

func (c *call) setWith(o setOptions, content []byte) error {
	key := c.args[1]
	at, err := o.end(c)
	if err != nil {
		return err
	}
	if o.get {
		if err := c.replyText(key); err != nil {
			return err
		}
	}
	old := c.slot(key)
	if o.onlyNew && old.exists() || o.onlyOld && !old.exists() {
		if !o.get {
			c.out.Null()
		}
		return nil
	}
	var ends expiry
	if at != 0 {
		ends = c.expireAt(at)
	} else if old.exists() && o.lifetime == "keepttl" {
		ends = old.expiry()
	}
	c.setText(key, content, ends)
	if !o.get {
		c.out.Simple("OK")
	}
	return nil
}

func getAndExpire(c *call) error {
	key := c.args[1]
	o, err := parseSetOptions(c.args[2:], false)
	if err != nil {
		return err
	}
	e := c.entry(key)
	if err := c.replyText(key); err != nil || e == nil {
		return err
	}
	at, err := o.end(c)
	switch {
	case err != nil:
		return err
	case at != 0 && at <= c.wall():
		c.delete(key)
	case at != 0:
		c.setExpiry(key, c.own(key, e), c.expireAt(at))
	case o.lifetime == "persist" && e.deadline != 0:
		c.setExpiry(key, c.own(key, e), expiry{})
	}
	return nil
}

// add adds to the integer in a string.
func (c *call) add(n int64) error {
	s := c.slot(c.args[1])
	t, err := textOf(s)
	if err != nil {
		return err
	}
	var old int64
	if t != nil {
		old, err = parseInt(t)
		if err != nil {
			return err
		}
	}
	sum, err := add(old, n)
	if err != nil {
		return err
	}
	c.setNumber(s, strconv.AppendInt(make([]byte, 0, 20), sum, 10))
	c.out.Int(sum)
	return nil
}

// setNumber sets the command's key, whose slot is old. The expiry stays.
func (c *call) setNumber(old slot, number []byte) {
	var ends expiry
	if old.exists() {
		ends = old.expiry()
	}
	c.setText(c.args[1], number, ends)
}

func incrementBy(c *call) error {
	n, err := parseInt(c.args[2])
	if err != nil {
		return err
	}
	return c.add(n)
}

func decrementBy(c *call) error {
	n, err := parseInt(c.args[2])
	switch {
	case err != nil:
		return err
	case n == math.MinInt64:
		return errors.New("ERR decrement would overflow")
	}
	return c.add(-n)
}

func incrementByFloat(c *call) error {
	s := c.slot(c.args[1])
	old, err := textOf(s)
	if err != nil {
		return err
	}
	if old == nil {
		old = []byte("0")
	}
	a, err := c.parseExtended(old)
	if err != nil {
		return err
	}
	b, err := c.parseExtended(c.args[2])
	if err != nil {
		return err
	}
	sum, err := c.addExtended(a, b)
	if err != nil {
		return err
	}
	c.setNumber(s, sum)
	c.out.Bulk(sum)
	return nil
}

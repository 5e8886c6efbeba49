package store

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

var sortCommands = []commandRow{
	{"sort", -2, Writes | MayGrow | Movable, 1, 1, 1, sortElements},
	{"sort_ro", -2, Reads | Movable, 1, 1, 1, sortElements},
}

// sortOptions are the arguments of SORT after the key.
type sortOptions struct {
	by            string   // pattern of the strings to compare; "#": the elements
	get           []string // patterns of the strings to return; none: the elements
	offset, count int64
	descending    bool
	alphabetic    bool
	store         []byte // the key that gets the result; nil: it is the reply
}

// followed is the result of resolving a BY or GET pattern for an element.
type followed struct {
	text     string
	found    bool
	borrowed bool // text aliases a stored string, which a later command may change
}

// compared is an element with its sort key, a number or a string. A missing string sorts first.
type compared struct {
	followed
	element string
	number  float64
}

func parseSortOptions(args [][]byte, mayStore bool) (o sortOptions, err error) {
	o.by, o.count = "#", -1
	for len(args) > 0 && err == nil {
		option, following, taken := strings.ToLower(string(args[0])), len(args)-1, 2
		switch {
		case option == "asc" || option == "desc":
			o.descending, taken = option == "desc", 1
		case option == "alpha":
			o.alphabetic, taken = true, 1
		case option == "limit" && following >= 2:
			o.offset, err = parseInt(args[1])
			if err == nil {
				o.count, err = parseInt(args[2])
			}
			taken = 3
		case option == "store" && following >= 1 && mayStore:
			o.store = args[1]
		case option == "by" && following >= 1:
			o.by = string(args[1])
		case option == "get" && following >= 1:
			o.get = append(o.get, string(args[1]))
		default:
			return o, errSyntax
		}
		args = args[taken:]
	}
	return o, err
}

func sortElements(c *call) error {
	o, err := parseSortOptions(c.args[2:], c.command.Flags&Writes != 0)
	if err != nil {
		return err
	}
	elements, err := c.selectElements(o)
	if err != nil {
		return err
	}
	results, err := c.followAll(o.get, elements)
	if err != nil {
		return err
	}
	if o.store != nil {
		c.storeSorted(o.store, results)
		return nil
	}
	c.out.Array(len(results))
	for _, r := range results {
		if r.found {
			c.out.Text(r.text)
		} else {
			c.out.Null()
		}
	}
	return nil
}

// limit returns the indexes [from, to) that LIMIT selects from n elements.
func (o *sortOptions) limit(n int) (from, to int) {
	from = int(min(max(o.offset, 0), int64(n)))
	if o.count < 0 {
		return from, n
	}
	return from, from + int(min(o.count, int64(n-from)))
}

// selectElements returns the elements that LIMIT selects, in the order of the reply.
func (c *call) selectElements(o sortOptions) ([]string, error) {
	sorts := o.by == "#" || strings.Contains(o.by, "*")
	e := c.entry(c.args[1])
	if e == nil {
		return nil, nil
	}
	if kind := e.value.kind(); (kind == "list" || kind == "zset") && !sorts &&
		c.level >= feature.ExactCosts {
		return c.page(e.value, o), nil
	}
	elements, err := c.elements(e)
	switch {
	case err != nil:
		return nil, err
	case sorts:
		err = c.sort(elements, o)
	case o.descending:
		slices.Reverse(elements)
	}
	from, to := o.limit(len(elements))
	return elements[from:to], err
}

// page is selectElements for a list or a sorted set that keeps its own order.
func (c *call) page(v value, o sortOptions) []string {
	from, to := o.limit(v.len())
	if o.descending {
		from, to = v.len()-to, v.len()-from
	}
	c.spend(findSteps(v.len(), 0)+(to-from)*visitSteps, (to-from)*16)
	page := make([]string, 0, to-from)
	add := func(element string) bool {
		page = append(page, element)
		return true
	}
	switch v := v.(type) {
	case *list:
		v.visit(from, to, o.descending, add)
	case *zset:
		v.visit(from, to, o.descending, func(s scored) bool { return add(s.member) })
	}
	return page
}

func (c *call) storeSorted(key []byte, results []followed) {
	l := newList()
	for _, r := range results {
		c.spend(2*findSteps(l.len(), 0), argBytes+len(r.text))
		if r.borrowed {
			c.spend(len(r.text)/2, 0)
			r.text = strings.Clone(r.text)
		}
		l.push(true, r.text)
	}
	if l.len() == 0 {
		c.delete(key)
	} else {
		c.set(key, l)
	}
	c.out.Int(int64(l.len()))
}

// elements returns the elements of a list or a sorted set in their order, or of a set in that of
// their bytes.
func (c *call) elements(e *entry) (all []string, err error) {
	if kind := e.value.kind(); kind == "list" || kind == "set" || kind == "zset" {
		n := e.value.len()
		c.spend(n*visitSteps, n*16)
		all = make([]string, 0, n)
	}
	switch v := e.value.(type) {
	case *list:
		v.each(func(element string) bool {
			all = append(all, element)
			return true
		})
	case *set:
		v.each(func(member string) bool {
			all = append(all, member)
			return true
		})
		c.sortTexts(all)
	case *zset:
		v.each(func(s scored) bool {
			all = append(all, s.member)
			return true
		})
	default:
		return nil, errType
	}
	return all, nil
}

// sortTexts pays for sorting texts, and sorts them.
func (c *call) sortTexts(all []string) {
	bytes := 0
	for _, text := range all {
		bytes += len(text)
	}
	c.spend(sortSteps(len(all), bytes), 0)
	slices.Sort(all)
}

// sort sorts elements in place.
func (c *call) sort(elements []string, o sortOptions) error {
	c.sortTexts(elements)
	c.allocate(argBytes * len(elements))
	all := make([]compared, len(elements))
	for i, element := range elements {
		if i > 0 && element == elements[i-1] { // duplicates share one sort key, which may be large
			all[i] = all[i-1]
			continue
		}
		e := compared{followed: c.follow(o.by, element), element: element}
		if !o.alphabetic && e.found {
			var err error
			e.number, err = c.parseSortedNumber(e.text)
			if err != nil {
				return err
			}
			e.followed = followed{}
		}
		all[i] = e
	}
	bytes := 0
	for i := range all {
		bytes += len(all[i].text) + len(all[i].element)
	}
	c.spend(2*sortSteps(len(all), bytes), 0)
	slices.SortFunc(all, func(a, b compared) int {
		if o.descending {
			a, b = b, a
		}
		switch {
		case b.found && !a.found:
			return -1
		case a.found && !b.found:
			return 1
		}
		return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(a.text, b.text),
			cmp.Compare(a.element, b.element))
	})
	for i := range all {
		elements[i] = all[i].element
	}
	return nil
}

// parseSortedNumber is more lenient than parseFloat: a zero byte ends the text, an empty text is 0,
// and leading spaces are allowed.
func (c *call) parseSortedNumber(text string) (float64, error) {
	c.spend(len(text), 0)
	text, _, _ = strings.Cut(text, "\x00")
	if text == "" {
		return 0, nil
	}
	n, err := c.parseScore([]byte(strings.TrimLeft(text, " \t\n\v\f\r")))
	if err != nil {
		return 0, errors.New("ERR One or more scores can't be converted into double")
	}
	return n, nil
}

// followAll resolves all patterns for each element, or returns the elements if there are none. It
// rejects an oversized result, since a small request can name a large string many times.
func (c *call) followAll(patterns, elements []string) (results []followed, err error) {
	if len(patterns) == 0 {
		patterns = []string{"#"}
	}
	size := 0
	results = make([]followed, 0, len(elements))
	for _, element := range elements {
		for _, pattern := range patterns {
			r := c.follow(pattern, element)
			size += len(r.text) + itemSize
			if size > c.maxReplies {
				return nil, errReplies
			}
			c.spend(visitSteps, argBytes)
			results = append(results, r)
		}
	}
	return results, nil
}

// follow resolves a BY or GET pattern: # is the element itself, * in a key is replaced by the
// element, and key->field is a hash field.
func (c *call) follow(pattern, element string) (r followed) {
	if pattern == "#" {
		return followed{text: element, found: true}
	}
	c.spend(keySteps+len(pattern)+len(element), 0)
	before, after, ok := strings.Cut(pattern, "*")
	if !ok {
		return r
	}
	if between, field, isHash := strings.Cut(after, "->"); isHash && field != "" {
		h, err := find[*hash](c, []byte(before+element+between))
		if h != nil && err == nil {
			c.spend(findSteps(h.len(), 0), 0)
			r.text, r.found = h.fields.get(field)
		}
		return r
	}
	t, err := c.findText([]byte(before + element + after))
	return followed{text: borrow(t), found: t != nil && err == nil, borrowed: true}
}

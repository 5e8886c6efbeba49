package store

import (
	"errors"
	"slices"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

var listCommands = []commandRow{
	{"blmove", 6, Writes | MayGrow | NoScript | Blocks, 1, 2, 1, moveElement},
	{"blmpop", -5, Writes | Blocks | Movable, 0, 0, 0, popFromFirst[*list]},
	{"blpop", -3, Writes | NoScript | Blocks, 1, -2, 1, popOrWait[*list]},
	{"brpop", -3, Writes | NoScript | Blocks, 1, -2, 1, popOrWait[*list]},
	{"brpoplpush", 4, Writes | MayGrow | NoScript | Blocks, 1, 2, 1, moveLastElement},
	{"lindex", 3, Reads, 1, 1, 1, getElement},
	{"linsert", 5, Writes | MayGrow, 1, 1, 1, insertElement},
	{"llen", 2, Reads | Fast, 1, 1, 1, countElements[*list]},
	{"lmove", 5, Writes | MayGrow, 1, 2, 1, moveElement},
	{"lmpop", -4, Writes | Movable, 0, 0, 0, popFromFirst[*list]},
	{"lpop", -2, Writes | Fast, 1, 1, 1, popElements},
	{"lpos", -3, Reads, 1, 1, 1, findElement},
	{"lpush", -3, Writes | MayGrow | Fast, 1, 1, 1, pushElements},
	{"lpushx", -3, Writes | MayGrow | Fast, 1, 1, 1, pushElements},
	{"lrange", 4, Reads, 1, 1, 1, getElements},
	{"lrem", 4, Writes, 1, 1, 1, removeEqual},
	{"lset", 4, Writes | MayGrow, 1, 1, 1, setElement},
	{"ltrim", 4, Writes, 1, 1, 1, trimList},
	{"rpop", -2, Writes | Fast, 1, 1, 1, popElements},
	{"rpoplpush", 3, Writes | MayGrow, 1, 2, 1, moveLastElement},
	{"rpush", -3, Writes | MayGrow | Fast, 1, 1, 1, pushElements},
	{"rpushx", -3, Writes | MayGrow | Fast, 1, 1, 1, pushElements},
}

// noList stands for the list of a key that is not there. It is never changed.
var noList = newList()

func pushElements(c *call) error {
	name, create := c.command.Name, newList
	if strings.HasSuffix(name, "x") {
		create = nil
	}
	l, err := edit(c, c.args[1], create)
	switch {
	case err != nil:
		return err
	case l == nil:
		l = noList
	default:
		for _, text := range c.args[2:] {
			l.push(name[0] == 'r', borrowIfShort(text))
		}
	}
	c.out.Int(int64(l.len()))
	return nil
}

func getElements(c *call) error {
	first, last, err := parseWindow(c.args[2:])
	if err != nil {
		return err
	}
	l, err := findOr(c, c.args[1], noList)
	if err != nil {
		return err
	}
	from, to := window(first, last, l.len())
	c.out.Array(to - from)
	l.visit(from, to, false, func(text string) bool {
		c.out.Text(text)
		return true
	})
	return nil
}

// place resolves an index, which counts from the end if it is negative.
func (l *list) place(index int64) (place int, ok bool) {
	if index < 0 {
		index += int64(l.len())
	}
	return int(index), index >= 0 && index < int64(l.len())
}

func getElement(c *call) error {
	l, err := findOr(c, c.args[1], noList)
	if err != nil || l == noList {
		c.out.Null()
		return err
	}
	index, err := parseInt(c.args[2])
	if err != nil {
		return err
	}
	if place, ok := l.place(index); ok {
		c.out.Text(l.at(place))
	} else {
		c.out.Null()
	}
	return nil
}

func setElement(c *call) error {
	l, err := findOr(c, c.args[1], noList)
	if err != nil {
		return err
	}
	if l == noList {
		return errNoKey
	}
	index, err := parseInt(c.args[2])
	if err != nil {
		return err
	}
	place, ok := l.place(index)
	if !ok {
		return errIndex
	}
	l, err = edit[*list](c, c.args[1], nil)
	if err != nil {
		return err
	}
	c.unshare(l, 1)
	l.set(place, borrowIfShort(c.args[3]))
	c.out.Simple("OK")
	return nil
}

func insertElement(c *call) error {
	behind := 0
	switch strings.ToLower(string(c.args[2])) {
	case "before":
	case "after":
		behind = 1
	default:
		return errSyntax
	}
	l, err := findOr(c, c.args[1], noList)
	if err != nil {
		return err
	}
	if l == noList {
		c.out.Int(0)
		return nil
	}
	place := l.search(c, borrow(c.args[3]))
	if place < 0 {
		c.out.Int(-1)
		return nil
	}
	paths := 1 + place*argBytes/pathBytes // the elements before it may be renumbered
	if c.level < feature.InsertCost {     // one insertion in 20 renumbered all
		paths = 1
		c.spend(l.len()*findSteps(l.len(), 0)/16, l.len()*argBytes/16)
	}
	l, err = edit[*list](c, c.args[1], nil)
	if err != nil {
		return err
	}
	c.unshare(l, paths)
	l.insert(place+behind, borrowIfShort(c.args[4]))
	c.out.Int(int64(l.len()))
	return nil
}

// search returns the index of the first element equal to text, or -1.
func (l *list) search(c *call, text string) int {
	place, found := -1, false
	l.each(func(element string) bool {
		place++
		found = c.isEqual(element, text)
		return !found
	})
	if !found {
		return -1
	}
	return place
}

func trimList(c *call) error {
	first, last, err := parseWindow(c.args[2:])
	if err != nil {
		return err
	}
	l, err := edit[*list](c, c.args[1], nil)
	if err != nil {
		return err
	}
	if l != nil {
		from, to := window(first, last, l.len())
		c.payForRemoval(l, l.len()-to+from)
		l.drop(true, l.len()-to)
		l.drop(false, from)
	}
	c.out.Simple("OK")
	return nil
}

func removeEqual(c *call) error {
	count, err := parseInt(c.args[2])
	if err != nil {
		return err
	}
	l, err := edit[*list](c, c.args[1], nil)
	if err != nil {
		return err
	}
	removed := 0
	if l != nil {
		removed = l.remove(c, borrow(c.args[3]), count)
		if removed == 0 {
			c.unchanged()
		}
	}
	c.out.Int(int64(removed))
	return nil
}

// remove removes elements equal to text: the first count, the last -count, or all if count is 0.
func (l *list) remove(c *call, text string, count int64) (removed int) {
	var found []int
	place, step := -1, 1
	if count < 0 {
		place, step = l.len(), -1
	}
	l.visit(0, l.len(), count < 0, func(element string) bool {
		place += step
		if !c.isEqual(element, text) {
			return true
		}
		c.spend(2*findSteps(l.len(), 0), argBytes)
		found = append(found, place)
		return int64(len(found)) != max(count, -count)
	})
	c.unshare(l, len(found))
	if count >= 0 {
		slices.Reverse(found) // from the end, so that the other indexes stay
	}
	for _, place := range found {
		l.take(place)
	}
	return len(found)
}

// popElements is LPOP and RPOP.
func popElements(c *call) error {
	if len(c.args) > 3 {
		return errArity(c.command.Name)
	}
	count, err := parseCount(c.args[2:])
	if err != nil {
		return err
	}
	l, err := edit[*list](c, c.args[1], nil)
	fromEnd := c.command.Name == "rpop"
	switch {
	case err != nil:
		return err
	case l == nil && len(c.args) == 3:
		c.out.NullArray()
	case l == nil:
		c.out.Null()
	case len(c.args) == 3:
		n := int(min(count, int64(l.len())))
		c.changedIf(n > 0)
		c.payForRemoval(l, n)
		c.out.Array(n)
		from, to := l.end(fromEnd, n)
		l.visit(from, to, fromEnd, func(text string) bool {
			c.out.Text(text)
			return true
		})
		l.drop(fromEnd, n)
	default:
		l.popTo(&c.out, fromEnd)
	}
	return nil
}

// moveElement is LMOVE and BLMOVE.
func moveElement(c *call) error {
	from, to := strings.ToLower(string(c.args[3])), strings.ToLower(string(c.args[4]))
	if from != "left" && from != "right" || to != "left" && to != "right" {
		return errSyntax
	}
	return c.move(from == "right", to == "right")
}

// moveLastElement is RPOPLPUSH and BRPOPLPUSH.
func moveLastElement(c *call) error { return c.move(true, false) }

func (c *call) move(fromEnd, toEnd bool) error {
	blocks := c.command.Flags&Blocks != 0
	if blocks {
		c.spend(floatSteps(borrow(c.args[len(c.args)-1])), 0)
		if _, err := c.command.Timeout(c.args); err != nil {
			return err
		}
	}
	from, err := find[*list](c, c.args[1])
	if c.request.Waited {
		err = nil
	}
	switch {
	case err != nil:
		return err
	case from == nil && blocks && !c.request.Atomic: // as after the timeout
		c.out.NullArray()
		return nil
	case from == nil:
		c.out.Null()
		return nil
	}
	to, err := edit(c, c.args[2], newList)
	if err != nil {
		return err
	}
	from, err = edit[*list](c, c.args[1], nil)
	if err != nil {
		return err
	}
	text := from.pop(fromEnd)
	c.took(from, scored{member: text}, fromEnd)
	to.push(toEnd, text)
	c.out.Text(text)
	return nil
}

// searchOptions are the options of LPOS.
type searchOptions struct {
	rank      int64 // of the first match to return; 1 is the first of all
	fromEnd   bool
	count     int64 // of matches to return; 0: all
	hasCount  bool
	maxLength int64 // elements to look at; 0: all
}

func parseSearchOptions(args [][]byte) (o searchOptions, err error) {
	for ; len(args) > 0; args = args[2:] {
		if len(args) < 2 {
			return o, errSyntax
		}
		option := strings.ToLower(string(args[0]))
		if option != "rank" && option != "count" && option != "maxlen" {
			return o, errSyntax
		}
		n, err := parseInt(args[1])
		switch {
		case option != "rank" && (err != nil || n < 0):
			return o, errors.New("ERR " + strings.ToUpper(option) + " can't be negative")
		case err != nil:
			return o, err
		case option == "rank" && n == 0:
			return o, errors.New("ERR RANK can't be zero: use 1 to start from the first match, " +
				"2 from the second ... or use negative to start from the end of the list")
		case option == "rank":
			o.fromEnd, o.rank = n < 0, max(n, -n)
		case option == "count":
			o.hasCount, o.count = true, n
		default:
			o.maxLength = n
		}
	}
	return o, nil
}

func findElement(c *call) error {
	o, err := parseSearchOptions(c.args[3:])
	if err != nil {
		return err
	}
	l, err := findOr(c, c.args[1], noList)
	if err != nil {
		return err
	}
	found := l.find(c, borrow(c.args[2]), o)
	switch {
	case o.hasCount:
		c.out.Array(len(found))
		for _, place := range found {
			c.out.Int(int64(place))
		}
	case len(found) > 0:
		c.out.Int(int64(found[0]))
	default:
		c.out.Null()
	}
	return nil
}

// find returns the indexes of the elements equal to text.
func (l *list) find(c *call, text string, o searchOptions) (found []int) {
	limit := o.count
	if !o.hasCount {
		limit = 1
	}
	seen := 0
	l.visit(0, l.len(), o.fromEnd, func(element string) bool {
		place := seen
		seen++
		if o.fromEnd {
			place = l.len() - seen
		}
		if c.isEqual(element, text) {
			if o.rank > 1 {
				o.rank--
			} else {
				c.spend(visitSteps, argBytes)
				found = append(found, place)
			}
		}
		return int64(seen) != o.maxLength && (limit == 0 || int64(len(found)) < limit)
	})
	return found
}

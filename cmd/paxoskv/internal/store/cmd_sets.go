package store

import (
	"bytes"
	"errors"
	"slices"
	"strings"
)

var setCommands = []commandRow{
	{"sadd", -3, Writes | MayGrow | Fast, 1, 1, 1, addMembers},
	{"scard", 2, Reads | Fast, 1, 1, 1, countElements[*set]},
	{"sdiff", -2, Reads, 1, -1, 1, combineSets},
	{"sdiffstore", -3, Writes | MayGrow, 1, -1, 1, storeCombinedSets},
	{"sinter", -2, Reads, 1, -1, 1, combineSets},
	{"sintercard", -3, Reads | Movable, 0, 0, 0, countCommonMembers},
	{"sinterstore", -3, Writes | MayGrow, 1, -1, 1, storeCombinedSets},
	{"sismember", 3, Reads | Fast, 1, 1, 1, hasMember},
	{"smembers", 2, Reads, 1, 1, 1, listMembers},
	{"smismember", -3, Reads | Fast, 1, 1, 1, hasMembers},
	{"smove", 4, Writes | Fast, 1, 2, 1, moveMember},
	{"spop", -2, Writes | Fast, 1, 1, 1, popMembers},
	{"srandmember", -2, Reads, 1, 1, 1, randomMembers},
	{"srem", -3, Writes | Fast, 1, 1, 1, removeElements[*set]},
	{"sscan", -3, Reads, 1, 1, 1, scanMembers},
	{"sunion", -2, Reads, 1, -1, 1, combineSets},
	{"sunionstore", -3, Writes | MayGrow, 1, -1, 1, storeCombinedSets},
}

// set is the value of a set.
type set struct {
	members dict[struct{}]
	bytes   int // of the members
}

func newSet() *set                  { return new(set) }
func (*set) kind() string           { return "set" }
func (*set) packedKind() packedKind { return packedSet }
func (s *set) content() []byte      { return s.members.small }
func (s *set) len() int             { return s.members.len() }
func (s *set) size() int            { return s.bytes + treeSize + s.len()*itemSize }
func (s *set) clone() value         { return &set{s.members.copy(), s.bytes} }

func (s *set) save(w *encoder) {
	w.number(uint64(s.len()))
	s.each(func(member string) bool {
		w.text(member)
		return true
	})
}

func loadSet(d *decoder) value {
	s := newSet()
	for n := d.number(); n > 0 && !d.failed; n-- {
		s.add(borrowIfShort(d.bytes()))
	}
	return s
}

// each calls fn for all members, until fn returns false.
func (s *set) each(fn func(member string) bool) {
	s.members.each(func(member string, _ struct{}) bool { return fn(member) })
}

func (s *set) has(member string) bool {
	_, ok := s.members.get(member)
	return ok
}

// add reports whether the member is new.
func (s *set) add(member string) bool {
	if s.members.reserve(len(member)) {
		member = cloneIfShort(member)
	}
	_, replaced := s.members.set(member, struct{}{})
	if !replaced {
		s.bytes += len(member)
	}
	return !replaced
}

func (s *set) remove(member string) bool {
	_, removed := s.members.remove(member)
	if removed {
		s.bytes -= len(member)
	}
	return removed
}

// noSet stands for the set of a key that is not there. It is never changed.
var noSet = newSet()

func addMembers(c *call) error {
	s, err := edit(c, c.args[1], newSet)
	if err != nil {
		return err
	}
	added := 0
	for _, member := range c.args[2:] {
		if s.add(borrowIfShort(member)) {
			added++
		}
	}
	if added == 0 {
		c.unchanged()
	}
	c.out.Int(int64(added))
	return nil
}

func hasMember(c *call) error {
	s, err := findOr(c, c.args[1], noSet)
	if err == nil {
		c.out.Bool(s.has(borrow(c.args[2])))
	}
	return err
}

func hasMembers(c *call) error {
	s, err := findOr(c, c.args[1], noSet)
	if err != nil {
		return err
	}
	c.out.Array(len(c.args) - 2)
	for _, member := range c.args[2:] {
		c.out.Bool(s.has(borrow(member)))
	}
	return nil
}

func listMembers(c *call) error {
	s, err := findOr(c, c.args[1], noSet)
	if err == nil {
		c.replyMembers(s)
	}
	return err
}

func (c *call) replyMembers(s *set) {
	c.out.Set(s.len())
	s.each(func(member string) bool {
		c.out.Text(member)
		return true
	})
}

func moveMember(c *call) error {
	member := borrowIfShort(c.args[3])
	from, err := find[*set](c, c.args[1])
	if err != nil {
		return err
	}
	if from == nil {
		c.out.Bool(false)
		return nil
	}
	if _, err = find[*set](c, c.args[2]); err != nil {
		return err
	}
	moves := from.has(member)
	if moves && !bytes.Equal(c.args[1], c.args[2]) {
		from, err = edit[*set](c, c.args[1], nil)
		if err != nil {
			return err
		}
		to, err := edit(c, c.args[2], newSet)
		if err != nil {
			return err
		}
		from.remove(member)
		c.changedIf(to.add(member))
	}
	c.out.Bool(moves)
	return nil
}

func popMembers(c *call) error {
	if len(c.args) > 3 {
		return errSyntax
	}
	count, err := parseCount(c.args[2:])
	if err != nil {
		return err
	}
	s, err := edit[*set](c, c.args[1], nil)
	if err != nil {
		return err
	}
	if s == nil {
		s = noSet
	} else {
		c.changedIf(count > 0)
	}
	places := c.sample(sample{count: count}, s.len())
	c.payForRemoval(s, len(places))
	popped := make([]string, len(places))
	for i, place := range places {
		popped[i], _ = s.members.at(place)
		if s.members.tree == nil {
			popped[i] = cloneIfShort(popped[i])
		}
	}
	switch {
	case len(c.args) == 3:
		c.out.Set(len(popped))
	case len(popped) == 0:
		c.out.Null()
	}
	for _, member := range popped {
		s.remove(member)
		c.out.Text(member)
	}
	return nil
}

func randomMembers(c *call) error {
	d, err := parseSample(c.args[2:], "")
	if err != nil {
		return err
	}
	s, err := findOr(c, c.args[1], noSet)
	if err != nil {
		return err
	}
	replySample(c, d, &s.members, nil, nil)
	return nil
}

func scanMembers(c *call) error {
	return scanElements(c, func(s *set) *dict[struct{}] { return &s.members }, nil)
}

// findSets returns the sets of some keys, to be read.
func (c *call) findSets(keys [][]byte) ([]*set, error) {
	sets := make([]*set, len(keys))
	for i, key := range keys {
		var err error
		sets[i], err = findOr(c, key, noSet)
		if err != nil {
			return nil, err
		}
	}
	return sets, nil
}

// combine computes the result of SUNION, SINTER, SDIFF and their STORE forms.
func (c *call) combine(keys [][]byte) (*set, error) {
	sets, err := c.findSets(keys)
	if err != nil {
		return nil, err
	}
	result := newSet()
	add := func(member string) bool {
		c.spend(2*findSteps(result.len(), len(member)), 0)
		if result.add(member) {
			c.spend(0, argBytes+len(member))
		}
		return true
	}
	switch strings.TrimSuffix(c.command.Name, "store") {
	case "sunion":
		for _, s := range sets {
			s.each(add)
		}
	case "sinter":
		c.eachCommon(sets, add)
	default:
		sources := make([]source, len(sets))
		for i, s := range sets {
			sources[i].plain = s
		}
		c.eachDifferent(sources, func(member string, _ float64) { add(member) })
	}
	return result, nil
}

// eachCommon calls fn for the members that all sets have, until fn returns false.
func (c *call) eachCommon(sets []*set, fn func(member string) bool) {
	smallest := slices.MinFunc(sets, func(a, b *set) int { return a.len() - b.len() })
	smallest.each(func(member string) bool {
		missing := slices.ContainsFunc(sets, func(s *set) bool {
			c.spend(findSteps(s.len(), len(member)), 0)
			return s != smallest && !s.has(member)
		})
		return missing || fn(member)
	})
}

func combineSets(c *call) error {
	s, err := c.combine(c.args[1:])
	if err == nil {
		c.replyMembers(s)
	}
	return err
}

func storeCombinedSets(c *call) error {
	s, err := c.combine(c.args[2:])
	if err == nil {
		c.store(c.args[1], s)
	}
	return err
}

// store sets a key and replies with the value's length. An empty value deletes the key.
func (c *call) store(key []byte, v value) {
	if v.len() > 0 {
		c.set(key, v)
	} else {
		c.delete(key)
	}
	c.out.Int(int64(v.len()))
}

func countCommonMembers(c *call) error {
	n, err := parseInt(c.args[1])
	if err != nil || n <= 0 {
		return errors.New("ERR numkeys should be greater than 0")
	}
	args := c.args[2:]
	if n > int64(len(args)) {
		return errors.New("ERR Number of keys can't be greater than number of args")
	}
	limit, err := parseLimit(args[n:])
	if err != nil {
		return err
	}
	sets, err := c.findSets(args[:n])
	if err != nil {
		return err
	}
	count := int64(0)
	c.eachCommon(sets, func(string) bool {
		count++
		return count != limit
	})
	c.out.Int(count)
	return nil
}

// parseLimit reads the option LIMIT of SINTERCARD and ZINTERCARD. 0 is no limit.
func parseLimit(args [][]byte) (limit int64, err error) {
	for ; len(args) > 0; args = args[2:] {
		if len(args) < 2 || !strings.EqualFold(string(args[0]), "limit") {
			return 0, errSyntax
		}
		limit, err = parseInt(args[1])
		if err != nil || limit < 0 {
			return 0, errors.New("ERR LIMIT can't be negative")
		}
	}
	return limit, nil
}

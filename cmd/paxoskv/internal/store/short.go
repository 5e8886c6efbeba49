package store

import (
	"slices"
	"strings"
)

// cost classifies what a common command's running time depends on, besides its own size.
type cost int

const (
	costsNothing cost = iota // only the depth of a tree
	costsString              // the values of its keys that are strings
	costsFields              // the fields of a hash that it names
	costsEnds                // the first and last element of a list; with a count, all
	costsValue               // the whole values of its keys
)

// costs lists the common commands: those that may run on the event loop. Others may be slow, or may
// move another value into a key of their request. INCRBYFLOAT takes milliseconds for a tiny number.
var costs = [...]string{
	costsNothing: `dbsize del exists expiretime hdel hexists hlen hmset hset hsetnx hstrlen llen
		lpush lpushx lset mset msetnx pexpiretime psetex pttl rpush rpushx sadd scard setex setnx
		sismember smismember srem strlen touch ttl type unlink xack xlen zadd zcard zcount zincrby
		zlexcount zmscore zrank zrem zrevrank zscore`,
	costsString: `append decr decrby expire expireat get getbit getdel getex getrange getset incr
		incrby mget persist pexpire pexpireat set substr`,
	costsFields: `hget hincrby hmget`,
	costsEnds:   `lpop rpop`,
	costsValue: `bitcount bitpos hgetall hkeys hvals lindex linsert lpos lrange lrem ltrim smembers
		spop xadd xdel xrange xrevrange zpopmax zpopmin zrange zrangebylex zrangebyscore
		zremrangebylex zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore`,
}

type commonCommand struct {
	*Command
	cost  cost
	terse bool
}

var terseWrites = strings.Fields(`append decr decrby expire expireat hincrby incr incrby persist
	pexpire pexpireat set xadd`)

// common has the common commands by name.
var common = map[string]commonCommand{}

func noteCosts() {
	for c, names := range costs {
		for name := range strings.FieldsSeq(names) {
			common[name] = commonCommand{commands[name], cost(c),
				cost(c) == costsNothing || slices.Contains(terseWrites, name)}
			noteLetters(common[name])
		}
	}
}

// Common returns the command for args if it may run on the event loop, where it is fast unless its
// keys have large values. It returns nil for other commands and for a wrong arity. terse means that
// the reply contains no stored value.
func Common(args [][]byte) (command *Command, terse bool) {
	c := findCommon(args)
	return c.Command, c.terse && (c.Name != "set" || !hasWord(args[3:], "get"))
}

func findCommon(args [][]byte) commonCommand {
	c := fastLookup(args[0])
	if c.Command == nil {
		c = inAnyCase(common, args[0])
	}
	if c.Command != nil && c.takes(len(args)) {
		return c
	}
	return commonCommand{}
}

// shortBytes is how many bytes of values a short request may touch, by value.size.
const shortBytes = 256 << 10

// IsShort implements replica.ShortMachine. It is false while keyspace notifications are on, since
// they cost as much as PUBLISH. The caller must not modify request before Apply, which reuses the
// decoded form.
//
//go:noinline
func (store *Store) IsShort(request []byte) bool {
	s := datasetOf(store)
	return s.settings.Events&(toKeyspace|toKeyevent) == 0 && len(request) <= shortBytes &&
		s.decode(request) == nil && s.isShort(&s.request)
}

func (s *dataset) isShort(r *Request) bool {
	if r.Atomic { // a transaction's undo log may copy values
		return false
	}
	s.warmed += s.databases[r.Database].keys.warm(r.Commands)
	// A reply may also include data that earlier commands of the request added, once per argument.
	bytes, added, repeated := 0, 0, 0
	popped := false // the ends of a list may have changed
	for _, args := range r.Commands {
		c := findCommon(args)
		if c.Command == nil {
			return false
		}
		if s.waiters.bytes > 0 && s.waiters.areFedBy(r.Database, c.Name, args) {
			return false
		}
		if c.cost == costsEnds && (popped || len(args) > 2) {
			c.cost = costsValue
		}
		if !s.readsNoValue(r.Database, c, args) {
			bytes += s.measure(r.Database, c, args)
			repeated += added * (len(args) - 1)
		}
		if c.Flags&Writes != 0 {
			popped = popped || c.cost >= costsEnds
			for _, arg := range args {
				added += len(arg)
			}
		}
		if bytes > shortBytes || repeated > 16*shortBytes {
			return false
		}
	}
	return true
}

// readsNoValue reports whether a command's running time depends only on the size of its arguments.
func (s *dataset) readsNoValue(database int, c commonCommand, args [][]byte) bool {
	return c.cost == costsNothing || c.Name == "set" && len(args) == 3 ||
		c.Name == "xadd" && (string(args[2]) == "*" || s.trimsLittle(database, args))
}

// measure returns how many bytes of values a command may touch.
func (s *dataset) measure(database int, c commonCommand, args [][]byte) (bytes int) {
	last := c.Last
	if last < 0 {
		last += len(args)
	}
	for _, key := range args[c.First : last+1] {
		found := s.databases[database].keys.get(borrow(key))
		e := found.entry()
		if e == nil {
			if found.exists() {
				bytes += found.capacity() + found.saving()
			}
			continue
		}
		h, isHash := e.value.(*hash)
		l, isList := e.value.(*list)
		switch _, isText := e.value.(*text); {
		case isText || c.cost == costsValue:
			bytes += e.value.size()
		case isHash && c.cost == costsFields:
			for _, field := range args[2:] {
				value, _ := h.fields.get(borrow(field))
				bytes += len(value)
			}
		case isList && c.cost == costsEnds:
			bytes += max(len(l.at(0)), len(l.at(l.len()-1)))
		}
	}
	return bytes
}

// Outcome is the status returned by ReadShort.
type Outcome int

// Only Answered comes with replies.
const (
	Answered Outcome = iota
	NeedsLog         // Read would report false
	TooLong          // it may take long, and did not run
)

// ReadShort is Read for the event loop. It appends the replies without the leading database byte,
// since a short request contains no SELECT.
func (store *Store) ReadShort(to []byte, r *Request) ([]byte, Outcome) {
	s := datasetOf(store)
	if !s.isShort(r) {
		return to, TooLong
	}
	before := len(to)
	to, ok := s.read(to, r)
	switch {
	case !ok:
		return to[:before], NeedsLog
	case s.call.unfinished:
		return to[:before], TooLong
	}
	return to, Answered
}

package store

import "strings"

// What the time of a command grows with, besides its own length. These flags have no names. A
// command with none of them may take long, or bring another value under a key of its request.
const (
	costsNothing Flags = 1 << (15 - iota)
	costsElement       // a string, or an element for each argument
	costsValue         // the whole values of its keys
	counts             // a second argument is a number of elements
)

var costs = map[Flags]string{
	costsNothing: "dbsize del exists expiretime hlen llen mset msetnx pexpiretime psetex pttl scard " +
		"setex setnx strlen touch ttl type unlink xack xlen zcard",
	costsElement: "append decr decrby expire expireat get getbit getdel getex getrange getset hdel " +
		"hexists hget hincrby hincrbyfloat hmget hmset hset hsetnx hstrlen incr incrby incrbyfloat " +
		"lindex lpush lpushx lset mget persist pexpire pexpireat rpush rpushx sadd set sismember " +
		"smismember srem substr zadd zcount zincrby zlexcount zmscore zrank zrem zrevrank zscore",
	costsElement | counts: "lpop rpop spop zpopmax zpopmin",
	costsValue: "bitcount bitpos hgetall hkeys hvals linsert lpos lrange lrem ltrim smembers xadd " +
		"xdel xrange xrevrange zrange zrangebylex zrangebyscore zremrangebylex zremrangebyrank " +
		"zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore",
}

// noteCosts completes the table of commands.
func noteCosts() {
	for cost, names := range costs {
		for name := range strings.FieldsSeq(names) {
			commands[name].Flags |= cost
		}
	}
}

// IsCommon reports whether the command is short, unless its keys have large values.
func (c *Command) IsCommon() bool { return c.Flags&(costsNothing|costsElement|costsValue) != 0 }

// shortBytes is how many bytes of values a short request may touch, by value.size.
const shortBytes = 256 << 10

// IsShort implements replica.ShortMachine. Keyspace notifications cost as much as PUBLISH.
func (s *Store) IsShort(request []byte) bool {
	return s.settings.Events&(toKeyspace|toKeyevent) == 0 && len(request) <= shortBytes &&
		s.decode(request) == nil && s.isShort(&s.request)
}

func (s *Store) isShort(r *Request) bool {
	if r.Atomic { // undo may copy
		return false
	}
	bytes := 0
	for _, args := range r.Commands {
		c := Lookup(args[0])
		if c == nil || !c.IsCommon() || !c.takes(len(args)) {
			return false
		}
		if c.Flags&costsNothing != 0 || onlyAdds(c, args) ||
			c.Name == "xadd" && s.trimsLittle(r.Database, args) {
			continue
		}
		whole, last := c.Flags&costsValue != 0 || c.Flags&counts != 0 && len(args) > 2, c.Last
		if last < 0 {
			last += len(args)
		}
		for _, key := range args[c.First : last+1] {
			size, elements := s.measure(r.Database, key)
			if !whole && elements > len(args) {
				size = size / elements * len(args)
			}
			// Commands before it in the request add to the value, which is cheap.
			if bytes += size; bytes > shortBytes {
				return false
			}
		}
	}
	return true
}

// onlyAdds reports whether a command lacks the options by which it would read or trim a value.
func onlyAdds(c *Command, args [][]byte) bool {
	return c.Name == "set" && len(args) == 3 || c.Name == "xadd" && string(args[2]) == "*"
}

// measure returns the size of a key's value, and how many elements it has.
func (s *Store) measure(database int, key []byte) (size, elements int) {
	found := s.databases[database].keys.get(borrow(key))
	if e := found.entry(); e != nil {
		return e.value.size(), e.value.len()
	}
	return found.capacity(), 1
}

// Outcome says what ReadShort made of a request.
type Outcome int

// Only the first has replies.
const (
	Answered Outcome = iota
	NeedsLog         // as where Read reports false
	TooLong          // it may take long, and did not run
)

// ReadShort is Read for the loop. It appends the replies to a buffer, without the database: a short
// request selects none.
func (s *Store) ReadShort(to []byte, r *Request) ([]byte, Outcome) {
	if !s.isShort(r) {
		return to, TooLong
	}
	before := len(to)
	to, ok := s.read(to, r)
	if !ok {
		return to[:before], NeedsLog
	}
	return to, Answered
}

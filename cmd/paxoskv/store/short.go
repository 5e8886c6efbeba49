package store

import "strings"

// cost is what the time of a common command grows with, besides its own length.
type cost int

const (
	costsNothing cost = iota
	costsElement      // a string, or an element for each argument
	costsCount        // likewise, unless a second argument is a number of elements
	costsValue        // the whole values of its keys
)

// costs lists the common commands. Others may take long, or bring another value under a key of
// their request.
var costs = [...]string{
	costsNothing: `dbsize del exists expiretime hlen llen mset msetnx pexpiretime psetex pttl scard
		setex setnx strlen touch ttl type unlink xack xlen zcard`,
	costsElement: `append decr decrby expire expireat get getbit getdel getex getrange getset hdel
		hexists hget hincrby hincrbyfloat hmget hmset hset hsetnx hstrlen incr incrby incrbyfloat
		lindex lpush lpushx lset mget persist pexpire pexpireat rpush rpushx sadd set sismember
		smismember srem substr zadd zcount zincrby zlexcount zmscore zrank zrem zrevrank zscore`,
	costsCount: `lpop rpop spop zpopmax zpopmin`,
	costsValue: `bitcount bitpos hgetall hkeys hvals linsert lpos lrange lrem ltrim smembers xadd
		xdel xrange xrevrange zrange zrangebylex zrangebyscore zremrangebylex zremrangebyrank
		zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore`,
}

type commonCommand struct {
	*Command
	cost cost
}

// common has the common commands by name.
var common = map[string]commonCommand{}

func noteCosts() {
	for c, names := range costs {
		for name := range strings.FieldsSeq(names) {
			common[name] = commonCommand{commands[name], cost(c)}
		}
	}
}

// Common returns the command that args call, if it is short unless its keys have large values.
// Else it returns nil, also if the number of arguments is wrong.
func Common(args [][]byte) *Command { return findCommon(args).Command }

func findCommon(args [][]byte) commonCommand {
	if c := inAnyCase(common, args[0]); c.Command != nil && c.takes(len(args)) {
		return c
	}
	return commonCommand{}
}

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
		c := findCommon(args)
		if c.Command == nil {
			return false
		}
		if c.cost == costsNothing || onlyAdds(c.Command, args) ||
			c.Name == "xadd" && s.trimsLittle(r.Database, args) {
			continue
		}
		whole, last := c.cost == costsValue || c.cost == costsCount && len(args) > 2, c.Last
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

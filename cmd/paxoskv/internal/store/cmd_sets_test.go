package store

import "testing"

func TestSets(t *testing.T) {
	c := newClient(t)
	c.expect(`
		SADD a 1 2 2 3 => :3
		SADD a 1 4 => :1
		SADD b 3 => :1
		SISMEMBER a 1 => :1
		SMISMEMBER a 1 9 => *2 :1 :0
		SCARD a => :4
		SINTER a b => *1 $1 3
		SINTER a x => *0
		SDIFFSTORE c a b => :3
		SREM c 1 2 2 => :2
		SUNION b c => *2 $1 3 $1 4
		SMEMBERS c => *1 $1 4
		SINTERCARD 2 a a LIMIT 3 => :3
		SINTERCARD 3 a a => -ERR Number of keys can't be greater than number of args
		SINTERSTORE c a x => :0
		EXISTS c => :0
		SMOVE a b 1 => :1
		SMOVE a b 1 => :0
		SCARD b => :2
		SET s 1 => +OK
		SUNION x s => -WRONGTYPE Operation against a key holding the wrong kind of value
		SUNIONSTORE s b => :2
	`)
}

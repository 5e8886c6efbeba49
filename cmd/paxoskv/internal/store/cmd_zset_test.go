package store

import (
	"fmt"
	"testing"
)

func TestSortedSets(t *testing.T) {
	c := newClient(t)
	c.expect(`
		ZADD z 1 a 2 b 2 c => :3
		ZADD z CH 5 a 2 b 7 d => :2
		ZADD z NX 9 a => :0
		ZADD z GT 4 a => :0
		ZADD z LT CH 4 a => :1
		ZADD z XX 1 x => :0
		ZADD z XX INCR 1 x => $-1
		ZADD z NX GT 1 x => -ERR GT, LT, and/or NX options at the same time are not compatible
		ZINCRBY z 0.1 a => $18 4.0999999999999996
		ZRANK z a => :2
		ZREVRANK z a => :1
		ZRANK z x => $-1
		ZMSCORE z b x => *2 $1 2 $-1
		ZRANGE z 0 -1 => *4 $1 b $1 c $1 a $1 d
		ZRANGE z (2 inf BYSCORE WITHSCORES => *4 $1 a $18 4.0999999999999996 $1 d $1 7
		ZRANGE z inf 2 BYSCORE REV LIMIT 1 2 => *2 $1 a $1 c
		ZRANGEBYSCORE z 0 9 LIMIT 0 0 => *0
		ZREVRANGE z 0 0 => *1 $1 d
		ZREVRANGE z 0 0 BYSCORE => -ERR syntax error
		ZRANGE z 0 1 LIMIT 0 1 => -ERR syntax error, LIMIT is only supported in combination ` +
		`with either BYSCORE or BYLEX
		ZCOUNT z 2 (7 => :3
		ZRANGESTORE y z 0 1 => :2
		ZRANGEBYLEX y (b + => *1 $1 c
		ZLEXCOUNT y - [b => :1
		ZREMRANGEBYLEX y - (c => :1
		ZREMRANGEBYRANK y -1 -1 => :1
		EXISTS y => :0
		ZPOPMAX z 2 => *4 $1 d $1 7 $1 a $18 4.0999999999999996
		ZMPOP 2 x z MIN => *2 $1 z *1 *2 $1 b $1 2
		BZPOPMIN x z 0 => *3 $1 z $1 c $1 2
		BZPOPMIN x z 0 => *-1
		ZADD z inf a => :1
		ZINCRBY z -inf a => -ERR resulting score is not a number (NaN)
		ZADD z NX INCR -inf a => $-1
	`)
}

func TestCombinedSortedSets(t *testing.T) {
	c := newClient(t)
	c.expect(`
		ZADD a 1 x 2 y => :2
		ZADD b 10 y 20 z => :2
		SADD s y => :1
		ZUNION 2 a b WITHSCORES => *6 $1 x $1 1 $1 y $2 12 $1 z $2 20
		ZUNION 2 a b WEIGHTS 20 1 AGGREGATE MAX WITHSCORES => *6 $1 x $2 20 $1 z $2 20 $1 y $2 40
		ZINTER 3 a b s WITHSCORES => *2 $1 y $2 13
		ZDIFF 2 a s => *1 $1 x
		ZINTERCARD 2 a b => :1
		ZUNIONSTORE c 2 a s WEIGHTS 1 => -ERR syntax error
		ZUNIONSTORE c 2 a s => :2
		ZSCORE c y => $1 3
		ZDIFFSTORE c 1 x => :0
		EXISTS c => :0
		ZUNION 0 a => -ERR at least 1 input key is needed for 'zunion' command
	`)
}

// Ranks come from a search in the tree, so they have to be right where it has many nodes.
func TestRanksOfManyMembers(t *testing.T) {
	c := newClient(t)
	const members = 5000
	for i := range members {
		c.do(fmt.Sprintf("ZADD z %d m%d", i*7919%members, i*7919%members))
	}
	for i := 0; i < members; i += 97 {
		c.expect(fmt.Sprintf("ZRANK z m%d => :%d", i, i))
		c.expect(fmt.Sprintf("ZCOUNT z -inf (%d => :%d", i, i))
	}
}

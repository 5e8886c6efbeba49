package main

import "strconv"

var sortedSetWords = map[string]string{
	"MEMBER":  `a|b|c|d|1|2|VALUE`,
	"SCORE":   `0|1|1|2|2|3|-1|0.5|3.3|1e3|inf|-inf|TINY`,
	"BOUND":   `SCORE|{"(" SCORE}|-inf|"+inf"`,
	"BOUNDS":  `BOUND BOUND|-inf inf|0 "+inf"|-inf BOUND|inf -inf|BOUND 0`,
	"RANKS":   `INDEX INDEX|0 -1|1 -1|0 2`,
	"LIMIT":   `limit (0|1|INDEX) INDEX`,
	"SOURCES": `1 KEY|2 KEY KEY|3 KEY KEY KEY|2 KEY MEMBERS`,
	"MEMBERS": `m1|m2`, // keys that have sets
	"COMBINE": `[weights SCORE SCORE] [aggregate (sum|min|max)]`,
	"SAME":    `same1|same2`, // keys whose members all have one score
	"WORD":    `{("["|"(") (a|b|c|1|2|"")}`,
	"WORDS":   `WORD WORD|"-" "+"|"+" "-"|"-" WORD|WORD "+"|WORD "-"`,
	"TIMEOUT": `0|0|1.5|-1|1e16|x|-0`,
}

// sortedSetFills populate sorted sets, so that the other commands have members to work on.
var sortedSetFills = []sample{
	{`zadd KEY (SCORE MEMBER)+ (SCORE MEMBER)+`, exact},
	{`sadd (same3|same4) MEMBER+ MEMBER+`, exact},
	{`zunionstore SAME 2 same3 same4 aggregate max`, exact},
}

var sortedSetSamples = []sample{
	{`zadd KEY (nx|xx|gt|lt|ch|incr)+ (SCORE MEMBER)+`, exact},
	{`zadd KEY (xx|gt|lt) incr SCORE MEMBER`, exact},
	{`zincrby KEY SCORE MEMBER`, exact},
	{`zrem KEY MEMBER+`, exact},
	{`zcard KEY`, exact},
	{`(zscore|zrank|zrevrank) KEY MEMBER`, exact},
	{`zmscore KEY MEMBER+`, exact},
	{`zcount KEY BOUNDS`, exact},
	{`(zrange|zrevrange) KEY RANKS [withscores]`, exact},
	{`(zrange|zrevrange) KEY RANKS (rev|withscores|byscore|LIMIT)*`, exact},
	{`zrange KEY BOUNDS byscore [rev] [LIMIT] [withscores]`, exact},
	{`(zrangebyscore|zrevrangebyscore) KEY BOUNDS [LIMIT] [withscores]`, exact},
	{`zrangestore KEY KEY (RANKS|BOUNDS byscore [LIMIT]) [rev]`, exact},
	{`zremrangebyrank KEY INDEX INDEX`, exact},
	{`zremrangebyscore KEY BOUND BOUND`, exact},
	{`(zunion|zinter) SOURCES COMBINE [withscores]`, numeric},
	{`(zunionstore|zinterstore) KEY SOURCES COMBINE`, exact},
	{`zdiff SOURCES [withscores]`, exact},
	{`zdiffstore KEY SOURCES`, exact},
	{`zintercard SOURCES [limit COUNT]`, exact},
	{`(zpopmin|zpopmax) KEY [COUNT]`, exact},
	{`zmpop (1 KEY|2 KEY KEY) (min|max) [count COUNT]`, exact},
	{`(bzpopmin|bzpopmax) KEY+ TIMEOUT`, exact},
	{`bzmpop TIMEOUT (1 KEY|2 KEY KEY) (min|max) [count COUNT]`, exact},
	{`zrandmember KEY [COUNT [withscores]]`, shape},
	{`zscan KEY 0 [match PATTERN] [count COUNT]`, scores},
	// Lexicographic order is defined only if all scores are equal, as in a copy of a plain set.
	{`zlexcount SAME WORDS`, exact},
	{`zrange SAME WORDS bylex [rev] [LIMIT]`, exact},
	{`(zrangebylex|zrevrangebylex) SAME WORDS [LIMIT]`, exact},
	{`zrangestore SAME SAME WORDS bylex`, exact},
	{`zremrangebylex SAME WORDS`, exact},
}

// numeric compares scores as numbers, since Redis's formatting varies: 0 or -0, for example. The
// function scores does the same for ZSCAN, whose elements come in any order.
func numeric(a, b reply) bool {
	return similar(a, b, func(a, b string) bool {
		n, err := strconv.ParseFloat(a, 64)
		m, err2 := strconv.ParseFloat(b, 64)
		return a == b || err == nil && err2 == nil && n == m
	})
}

func scores(a, b reply) bool { return numeric(sorted(a, 2), sorted(b, 2)) }

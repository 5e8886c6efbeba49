package main

var listWords = map[string]string{
	"ELEMENT": `a|a|b|c|VALUE`,
	"SIDE":    `left|right`,
	"TIMEOUT": `0|0|1.5|-1|1e16|x`,
}

// listFills populate lists, so that the other commands have elements to work on.
var listFills = []sample{
	{`(lpush|rpush) KEY ELEMENT+ ELEMENT+`, exact},
}

var listSamples = []sample{
	{`(lpushx|rpushx) KEY ELEMENT+`, exact},
	{`(lpop|rpop) KEY [COUNT]`, exact},
	{`lindex KEY INDEX`, exact},
	{`linsert KEY (before|after) ELEMENT ELEMENT`, exact},
	{`llen KEY`, exact},
	{`lrange KEY INDEX INDEX`, exact},
	{`lrange KEY (0|1|2) -1`, exact},
	{`lrem KEY COUNT ELEMENT`, exact},
	{`lset KEY INDEX ELEMENT`, exact},
	{`ltrim KEY INDEX INDEX`, exact},
	{`lpos KEY ELEMENT [rank COUNT] [count COUNT] [maxlen COUNT]`, exact},
	{`lmove KEY KEY SIDE SIDE`, exact},
	{`rpoplpush KEY KEY`, exact},
	{`lmpop (1 KEY|2 KEY KEY) SIDE [count COUNT]`, exact},
	{`blmove KEY KEY SIDE SIDE TIMEOUT`, exact},
	{`brpoplpush KEY KEY TIMEOUT`, exact},
	{`blmpop TIMEOUT (1 KEY|2 KEY KEY) SIDE [count COUNT]`, exact},
	{`(blpop|brpop) KEY+ TIMEOUT`, exact},
}

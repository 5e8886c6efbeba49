package main

var setWords = map[string]string{
	"MEMBER": `a|b|c|d|1|2|3|VALUE`,
}

// SPOP is missing: the two servers would take different members.
var setSamples = []sample{
	{`sadd KEY MEMBER+`, exact},
	{`sadd KEY MEMBER+`, exact},
	{`srem KEY MEMBER+`, exact},
	{`scard KEY`, exact},
	{`sismember KEY MEMBER`, exact},
	{`smismember KEY MEMBER+`, exact},
	{`smembers KEY`, unordered},
	{`smove KEY KEY MEMBER`, exact},
	{`(sdiff|sinter|sunion) KEY+`, unordered},
	{`(sdiffstore|sinterstore|sunionstore) KEY KEY+`, exact},
	{`sintercard (1 KEY|2 KEY KEY|3 KEY KEY KEY) [limit COUNT]`, exact},
	{`srandmember KEY [COUNT]`, shape},
	{`sscan KEY 0 [match PATTERN] [count COUNT]`, unordered},
}

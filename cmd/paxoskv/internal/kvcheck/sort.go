package main

var sortWords = map[string]string{
	"SORTED":    `asc|desc|limit COUNT COUNT|get ("#"|ELSEWHERE)`,
	"ELSEWHERE": `"s*"|"h*->a"|"h*->1"|"s*->"|"*"|"l*"`,
}

// sortSamples need lists, sets and sorted sets too. BY with ALPHA orders ties arbitrarily.
var sortSamples = []sample{
	{`(sort|sort_ro) KEY SORTED* [alpha|by ELSEWHERE] SORTED*`, exact},
	{`sort KEY by (nosort|ELSEWHERE alpha)`, unordered},
	{`sort KEY [alpha|by (ELSEWHERE|nosort)] SORTED* store KEY`, exact},
	{`rpush KEY COUNT+`, exact},
	{`sadd KEY COUNT+`, exact},
	{`set {"s" COUNT} (COUNT|a|b)`, exact},
	{`hset {"h" COUNT} (a|1) (COUNT|a|b)`, exact},
}

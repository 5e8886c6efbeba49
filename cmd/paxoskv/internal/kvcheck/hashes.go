package main

var hashWords = map[string]string{
	"FIELD": `a|b|c|d|VALUE`,
}

var hashSamples = []sample{
	{`(hset|hmset) KEY (FIELD VALUE)+`, exact},
	{`hset KEY (FIELD (INT|FLOAT))+`, exact},
	{`hsetnx KEY FIELD VALUE`, exact},
	{`hdel KEY FIELD+`, exact},
	{`(hexists|hget|hstrlen) KEY FIELD`, exact},
	{`hmget KEY FIELD+`, exact},
	{`hgetall KEY`, pairs},
	{`(hkeys|hvals) KEY`, unordered},
	{`hlen KEY`, exact},
	{`hincrby KEY FIELD INT`, exact},
	{`hincrbyfloat KEY FIELD (INT|FLOAT|{INT "." INT})`, exact},
	{`hrandfield KEY [COUNT [withvalues]]`, shape},
	{`hscan KEY 0 [match (PATTERN|{"*" FIELD}|{"[ab]"})] [count COUNT]`, pairs},
}

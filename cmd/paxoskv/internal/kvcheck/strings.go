package main

var stringWords = map[string]string{
	"LIFETIME": `ex SECONDS|px MILLISECONDS|exat SINCE1970|pxat {SINCE1970 "123"}`,
}

var stringSamples = []sample{
	{`append KEY VALUE`, exact},
	{`(incr|decr) KEY`, exact},
	{`(incrby|decrby) KEY INT`, exact},
	{`incrbyfloat KEY (INT|FLOAT|{INT "." INT})`, exact},
	{`get KEY`, exact},
	{`getdel KEY`, exact},
	{`getex KEY [LIFETIME|persist|exat (0|1|1000)]`, exact},
	{`(getrange|substr) KEY INDEX INDEX`, exact},
	{`getset KEY VALUE`, exact},
	{`lcs KEY KEY [idx] [len] [minmatchlen COUNT] [withmatchlen]`, exact},
	{`mget KEY+`, exact},
	{`(mset|msetnx) (KEY VALUE)+`, exact},
	{`psetex KEY MILLISECONDS VALUE`, exact},
	{`setex KEY SECONDS VALUE`, exact},
	{`set KEY VALUE`, exact},
	{`set KEY VALUE`, exact},
	{`set KEY (LETTERS|INT|FLOAT)`, exact},
	{`set KEY VALUE (nx|xx|get|LIFETIME|keepttl)+`, exact},
	{`setnx KEY VALUE`, exact},
	{`setrange KEY INDEX VALUE`, exact},
	{`strlen KEY`, exact},
}

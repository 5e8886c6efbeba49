package main

var bitmapWords = map[string]string{
	"BIT":       `0|1|7|8|{DIGIT DIGIT}|300`,
	"BITREAD":   `get FIELD`,
	"BITCHANGE": `set FIELD (COUNT|9223372036854775807)|incrby FIELD INT`,
	"FIELD":     `{(i (1|8|16|64|DIGIT)|u (1|8|16|63|DIGIT))} ({"#" COUNT}|BIT)`,
	"DIGIT":     `1|2|3|4|5|6|7|8|9`,
}

var bitmapSamples = []sample{
	{`bitcount KEY [INDEX INDEX [byte|bit]]`, exact},
	{`bitfield KEY (BITREAD|BITCHANGE|overflow (wrap|sat|fail))+`, exact},
	{`bitfield KEY BITCHANGE+`, exact},
	{`bitfield_ro KEY BITREAD+`, exact},
	{`bitop (and|or|xor) KEY KEY+`, exact},
	{`bitop not KEY KEY`, exact},
	{`bitpos KEY (0|1) [INDEX [INDEX [byte|bit]]]`, exact},
	{`getbit KEY BIT`, exact},
	{`setbit KEY BIT (0|1)`, exact},
}

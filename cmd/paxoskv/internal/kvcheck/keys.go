package main

var keyWords = map[string]string{
	"DATABASE":  `0|0|1|1|1|2`,
	"CONDITION": `nx|xx|gt|lt`,
	"SCANNED":   `(match PATTERN|count COUNT|type (string|list|set|zset|hash|stream|other))`,
	"PATTERN":   `"*"|{"*" DIGIT}|{"s" PIECE+}|{PIECE+}|{PIECE+ PIECE+}|{"[" PIECE+ "]" (PIECE|DIGIT)}`,
	"PIECE":     `"*"|"?"|"["|"]"|"^"|"-"|"\\"|a|z|s|DIGIT`,
	"DIGIT":     `0|1|2|3|4`,
}

var keySamples = []sample{
	{checkpoint, shape},
	{`copy KEY KEY [db DATABASE] [replace]`, exact},
	{`dbsize`, exact},
	{`del KEY+`, exact},
	{`exists KEY+`, exact},
	{`expire KEY SECONDS [nx|xx]`, exact},
	{`expireat KEY (SINCE1970|1|0|-1) CONDITION*`, exact},
	{`pexpire KEY MILLISECONDS [nx|xx]`, exact},
	{`pexpireat KEY ({SINCE1970 "123"}|1|0|-1) CONDITION*`, exact},
	{`(expiretime|ttl) KEY`, seconds},
	{`(pexpiretime|pttl) KEY`, milliseconds},
	{`keys PATTERN`, unordered},
	{`memory usage KEY [samples COUNT]`, shape},
	{`move KEY DATABASE`, exact},
	{`object (encoding|idletime|refcount) KEY`, shape},
	{`object freq KEY`, exact},
	{`persist KEY`, exact},
	{`(rename|renamenx) KEY KEY`, exact},
	{`scan 0 SCANNED*`, unordered},
	{`touch KEY+`, exact},
	{`type KEY`, exact},
	{`unlink KEY+`, exact},
}

var storeSamples = []sample{
	{`(flushall|flushdb) [async|sync]`, exact},
	{`randomkey`, shape},
	{`select DATABASE`, exact},
	{`swapdb DATABASE DATABASE`, exact},
}

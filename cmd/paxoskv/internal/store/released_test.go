package store

import (
	"compress/gzip"
	"os"
	"testing"
)

// A store has all keys and scripts that commit 7d9a248 wrote into a checkpoint.
func TestReleasedCheckpoint(t *testing.T) {
	file, err := os.Open("testdata/checkpoint-1.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	in, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	c := newClient(t)
	if err := c.Restore(in); err != nil {
		t.Fatal(err)
	}
	if own, removed := c.Version(0, []byte("string")), c.Version(0, []byte("many:7")); own != 11 ||
		removed != 1530 {
		t.Errorf("for WATCH the versions of two keys are %d and %d", own, removed)
	}
	c.expect(`
		DBSIZE => :322
		GET string => $14 value-appended
		STRLEN empty => :0
		EXISTS empty => :1
		INCRBYFLOAT float 0.25 => $1 2
		BITCOUNT bits => :2
		STRLEN large => :70000
		LRANGE list 0 -1 => *5 $1 z $1 A $1 b $1 c $1 d
		LINDEX biglist 299 => $3 300
		HGETALL hash => *4 $1 n $2 12 $2 f1 $2 v1
		HGET bighash f300 => $3 300
		SMEMBERS set => *2 $1 z $1 x
		SMEMBERS intset => *3 $1 2 $1 1 $6 300000
		SCARD bigset => :300
		ZRANGE zset 0 -1 WITHSCORES => *8 $3 low $4 -inf $3 two $3 2.5 $3 one $1 4 $4 high $3 inf
		ZSCORE bigzset m300 => $3 300
		PTTL lasting => :999963218
		PEXPIRETIME lasting => :1799084305885
		PTTL lastinghash => :1999963574
		TTL persisted => :-1
		EVALSHA d1ad8397c172dc0a63e271f0c4c4250ca8d5d1fb 1 string => $14 value-appended
		EVALSHA e6bc7b2e0f2fe244b0e1c4f9a6d21cd27e8a5b8c 2 byscript scriptcounter again => :6
		GET byscript => $5 again
		SELECT 3 => +OK
		GET indb3 => $5 three
	`)
}

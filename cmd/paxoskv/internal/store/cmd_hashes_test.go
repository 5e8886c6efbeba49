package store

import "testing"

func TestHashes(t *testing.T) {
	c := newClient(t)
	c.expect(`
		HSET h a 1 b 2 => :2
		HSET h a 3 c 4 => :1
		HSET h a => -ERR wrong number of arguments for 'hset' command
		HSET h a 1 b => -ERR wrong number of arguments for 'hset' command
		HMSET h d 5 => +OK
		HMGET h a x d => *3 $1 3 $-1 $1 5
		HLEN h => :4
		HVALS h => *4 $1 5 $1 2 $1 4 $1 3
		HSETNX h a 9 => :0
		HSETNX h e xyz => :1
		HSTRLEN h e => :3
		HINCRBY h a 4 => :7
		HINCRBY h a 9223372036854775807 => -ERR increment or decrement would overflow
		HINCRBY h e 1 => -ERR hash value is not an integer
		HINCRBYFLOAT h f 0.1 => $3 0.1
		HINCRBYFLOAT h f 0.2 => $3 0.3
		HINCRBYFLOAT h f inf => -ERR value is NaN or Infinity
		HINCRBYFLOAT h e 1 => -ERR hash value is not a float
		HDEL h a a b x c d e => :5
		HGETALL h => *2 $1 f $3 0.3
		HSCAN h 0 => *2 $1 0 *2 $1 f $3 0.3
		HRANDFIELD h -2 WITHVALUES => *4 $1 f $3 0.3 $1 f $3 0.3
		HRANDFIELD h 4611686018427387903 WITHVALUES => *2 $1 f $3 0.3
		HRANDFIELD h 4611686018427387904 WITHVALUES => -ERR value is out of range
		HDEL h f => :1
		EXISTS h => :0
		HGETALL h => *0
		SET s 1 => +OK
		HGET s a => -WRONGTYPE Operation against a key holding the wrong kind of value
		HSET s a 1 => -WRONGTYPE Operation against a key holding the wrong kind of value
	`)
}

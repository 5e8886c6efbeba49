package store

import (
	"strings"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

const (
	holdsList = "park 1 BLMPOP 0 1 q LEFT COUNT 2\nRPUSH q a b\n"
	holdsZset = "park 1 BZMPOP 0 1 q MAX COUNT 2\nZADD q 1 a 2 b\n"
	showsList = "\ncancel 1\nLRANGE q 0 -1 => "
	showsZset = "\ncancel 1\nZRANGE q 0 -1 => "
	bothBack  = "*2 $1 a $1 b"
)

// Each write must do to held elements what it would have done to them in their key.
func TestWritesCoverHeldElements(t *testing.T) {
	const overBudget = "return(('x'):rep(2^30)) 0"
	for writes, want := range map[string]string{
		"DEL q": "*0", "UNLINK p q": "*0", "FLUSHDB": "*0", "FLUSHALL": "*0", "EXPIRE q 0": "*0",
		"LTRIM q 1 0": "*0", "SET q x; GETDEL q": "*0", "SORT p STORE q": "*0",
		"RPUSH q c; EXPIREAT q 0": "*0", "multi DEL q; RPUSH q c": "*1 $1 c",
		"RPUSH p c; RENAME p q": "*1 $1 c", "RPUSH p c; COPY p q": "*1 $1 c",
		"RPUSH p 1; SORT p STORE q": "*1 $1 1", "LREM q 0 a": "*1 $1 b", "LTRIM q 0 0": "*1 $1 a",
		"RPUSH q c; LTRIM q -2 -1": "*2 $1 b $1 c", "RPUSH q c; RENAME q p; DEL p": "*0",
		"SWAPDB 0 1": "*0", "SWAPDB 0 1; SELECT 1": bothBack,
		"SWAPDB 0 1; FLUSHDB; SWAPDB 1 0": bothBack, "SWAPDB 0 0": bothBack,
		"SWAPDB 0 1; SELECT 1; FLUSHDB": "*0", "RPUSH q c; MOVE q 1; SELECT 1; RPOP q": bothBack,
		"RPUSH q c; RENAME q p; RENAME p q; RPOP q": bothBack,

		"DEL p": bothBack, "LTRIM q 0 99": bothBack, "LREM q 0 c": bothBack, "ZREM q a": bothBack,
		"EXPIRE q 9; EXPIRE q 0 XX": bothBack, "RPUSH q c; LPOP q": bothBack,
		"SELECT 1; FLUSHDB; DEL q; SELECT 0": bothBack, "RENAME q p": bothBack,
		"EVAL redis.call('del','q')" + overBudget:    bothBack,
		"EVAL redis.call('swapdb',0,1)" + overBudget: bothBack,
	} {
		script := holdsList + writes + showsList + want
		t.Run(writes, func(t *testing.T) { newClient(t).play(script) })
	}
	for writes, want := range map[string]string{
		"ZREM q c b": "*1 $1 a", "ZREMRANGEBYSCORE q (1 inf": "*1 $1 a", "ZUNIONSTORE q 1 p": "*0",
		"ZREMRANGEBYLEX q - [a": "*1 $1 b", "ZREMRANGEBYRANK q 0 0": "*1 $1 b",
		"ZREMRANGEBYRANK q 0 -9": bothBack, "ZREMRANGEBYSCORE q x 9": bothBack,
	} {
		script := holdsZset + writes + showsZset + want
		t.Run(writes, func(t *testing.T) { newClient(t).play(script) })
	}
}

func TestDeletionsOfHeldElements(t *testing.T) {
	const reads = `XGROUP CREATE s g 0 MKSTREAM
		park 1 XREADGROUP GROUP g a NOACK BLOCK 0 STREAMS s >
		XADD s 1 f v
		`
	for name, script := range map[string]string{
		"a live client gets its reply": holdsList + "FLUSHALL\ncollect 1 => *2 $1 q " + bothBack,
		"a moved element stays at its destination": `park 1 BRPOPLPUSH q to 0
			RPUSH q a; DEL q
			cancel 1
			EXISTS q; LLEN to => :0 :1`,
		"undoing a move deletes nothing": `park 2 BRPOPLPUSH p q 0
			park 1 BLPOP q 0
			RPUSH p a
			cancel 2` + showsList + "*1 $1 a",
		"a new group gets no entry of the old one": reads + `XGROUP DESTROY s g; XGROUP CREATE s g $
			cancel 1
			XREADGROUP GROUP g b STREAMS s > => *-1`,
		"nor does a new stream": reads + `DEL s; XADD s 1 f v; XGROUP CREATE s g $
			cancel 1
			XREADGROUP GROUP g b STREAMS s > => *-1`,
	} {
		t.Run(name, func(t *testing.T) { newClient(t).play(script) })
	}
}

// The key gets its TTL after the pop. With many other keys it still awaits its removal.
func TestHeldElementsExpireWithTheirKey(t *testing.T) {
	for _, others := range []int{0, expireAtOnce} {
		c := newClient(t)
		for i := range others {
			c.do("SET " + strings.Repeat("k", i+1) + " v PX 1")
		}
		c.play(holdsList + "RPUSH q c; PEXPIRE q 5")
		c.time = time.Second
		c.play(showsList + "*0")
	}
}

func TestDeletedElementsReturnBelowTheLevel(t *testing.T) {
	atLevel(t, feature.FinalDeletes-1).play(holdsList + "FLUSHALL" + showsList + bothBack)
}

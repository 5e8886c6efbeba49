package move

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

// Its argument would be taken for a key that the store must leave out.
func TestClusterCommandIsNoWrite(t *testing.T) {
	i := &importer{}
	err := i.replay([][]string{{"CLUSTER", "SETSLOT", "5", "STABLE"}})
	if err != nil || i.commands != 0 {
		t.Errorf("%d commands were replayed, with the error %v", i.commands, err)
	}
}

// Commands as servers of various versions replicate them.
func TestTranslate(t *testing.T) {
	i := &importer{holding: true}
	for line, want := range map[string]string{
		"SET k v PXAT 5":                    "SET k v PXAT 7000000000000005",
		"SET k v nx exat 5 GET":             "SET k v PXAT 7000000000005000",
		"SET k v XX KEEPTTL":                "SET k v KEEPTTL",
		"SET k v IFEQ keepttl":              "SET k v",
		"PEXPIREAT k -5 GT":                 "PEXPIREAT k 7000000000000000",
		"EXPIREAT k 5":                      "PEXPIREAT k 7000000000005000",
		"PEXPIREAT k 100000000000000":       "PEXPIREAT k 100000000000000",
		"PEXPIREAT k 7000000000000005":      "PEXPIREAT k 7100000000000000",
		"XADD k MAXLEN = 5 LIMIT 9 1-1 a b": "XADD k MAXLEN = 5 1-1 a b",
		"XADD k NOMKSTREAM KEEPREF 1-1 a b": "XADD k NOMKSTREAM 1-1 a b",
		"XADD k MINID 5 1-1 LIMIT 9":        "XADD k MINID 5 1-1 LIMIT 9",
		"XTRIM k MINID = 5 limit 9 KEEPREF": "XTRIM k MINID = 5",
		"XTRIM k MAXLEN":                    "XTRIM k MAXLEN",
		"XADD k ACKED 1-1 a b":              "XADD k 1-1 a b",
		"MSETEX 2 a 1 b 2 XX KEEPTTL":       "SET a 1 KEEPTTL; SET b 2 KEEPTTL",
		"MSETEX 1 a 1 NX PXAT 5":            "SET a 1 PXAT 7000000000000005",
		"MSETEX 2 a 1":                      "MSETEX 2 a 1",
		"HSETEX h fnx fields 1 f v KEEPTTL": "HSET h f v",
		"HSETEX h FIELDS 1 f v PXAT 5":      "HSETEX h FIELDS 1 f v PXAT 5",
		"HGETDEL fields FIELDS 2 f g":       "HDEL fields f g",
		"DELEX k":                           "DEL k",
		"XACKDEL k g IDS":                   "XACKDEL k g IDS",
	} {
		var all []string
		for _, args := range downgrade(strings.Fields(line)) {
			all = append(all, strings.Join(i.translate(args), " "))
		}
		if got := strings.Join(all, "; "); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
	for _, line := range []string{"SETEX k 5 v", "PSETEX k 5000 v", "SET k v EX 5", "SET k v PX 5000",
		"EXPIRE k 5", "PEXPIRE k 5000"} {
		before := time.Now().UnixMilli()
		args := i.translate(strings.Fields(line))
		at, _ := strconv.ParseInt(args[len(args)-1], 10, 64)
		at -= heldBy + 5000
		if at < before || at > time.Now().UnixMilli() {
			t.Errorf("%s: got %s at %d", line, args, before)
		}
	}
}

package server

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// A setting holds for all replicas.
func TestConfigSet(t *testing.T) {
	all := startRising(t, 0, nil)
	all.dial(0).expect(`
		SET a 1 => +OK
		CONFIG SET maxmemory-policy NoEviction => +OK
		CONFIG SET maxmemory 1 port => -ERR syntax error
		CONFIG SET maxmemory 1 hz 5 => -ERR Unknown option or number of arguments for CONFIG SET - 'hz'
		CONFIG SET maxmemory 1 databases 5 => -ERR CONFIG SET failed (possibly related to argument 'databases') - can't set immutable config
		CONFIG GET maxmemory => *2 $9 maxmemory $1 0
		MULTI => +OK
		CONFIG SET maxmemory 1 databases 16 notify-keyspace-events xKE => +QUEUED
		EXEC => *1 +OK
	`)
	c := all.dial(1)
	c.expect(`
		CONFIG GET maxmemory notify* => *4 $9 maxmemory $1 1 $22 notify-keyspace-events $3 xKE
		SET b 1 => -OOM …
	`)
	if got := c.info()["maxmemory"]; got != 1 {
		t.Errorf("INFO has the limit %d", got)
	}
}

// Subscribers on each replica receive an event once, including expiries in an idle store.
func TestKeyspaceNotifications(t *testing.T) {
	all := startRising(t, 0, nil)
	var subscribers []*client
	for i := range 3 {
		subscribers = append(subscribers, all.subscriber(i, "PSUBSCRIBE __key*"))
	}
	c := all.dial(0)
	c.expect("SET before 1 => +OK\nCONFIG SET notify-keyspace-events Egx => +OK")
	all.lodge(0, c)
	c.expect("DEL before => :1\nSET a 1 PX 200 => +OK")
	for _, s := range subscribers {
		for _, want := range []string{":del $6 before", ":expire $1 a", ":expired $1 a"} {
			if got := s.reply(); !strings.HasSuffix(got, "__keyevent@0__"+want) {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
}

// info returns the whole numbers of INFO.
func (c *client) info() map[string]int64 {
	numbers := map[string]int64{}
	line := regexp.MustCompile(`(\w+):(\d+) `)
	for _, found := range line.FindAllStringSubmatch(c.do("INFO"), -1) {
		numbers[found[1]], _ = strconv.ParseInt(found[2], 10, 64)
	}
	return numbers
}

func TestStatistics(t *testing.T) {
	all := startRising(t, 0, func(c *Config) { c.Durable = c.Node == 2 })
	c, large := all.loopClient(0), strings.Repeat("x", 5000)
	c.expect("CONFIG RESETSTAT => +OK\nSET a " + large + " => +OK\nGET a => $5000 …")
	all.lodge(0, c)
	c.expect("GET a => $5000 …")
	got := c.info()
	for name, least := range map[string]int64{"total_net_input_bytes": 5000, "keyspace_hits": 2,
		"total_net_output_bytes": 10_000, "keyspace_misses": 1, "used_memory_peak": 5000} {
		if got[name] < least {
			t.Errorf("%s is %d, want %d or more", name, got[name], least)
		}
	}
	c.expect("DEL a => :1")
	if got := c.info(); got["used_memory"] != 0 || got["used_memory_peak"] < 5000 {
		t.Errorf("after DEL: %v", got)
	}
	all.await(func() bool { return c.info()["instantaneous_ops_per_sec"] > 0 })
	c.expect("LASTSAVE => :" + strconv.FormatInt(all.servers[0].started.Unix(), 10))
	if now := time.Now().Unix(); all.dial(1).info()["rdb_last_save_time"] < now {
		t.Error("with disks something is not saved")
	}
}

package server

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/replica"
)

// Below level 1 the counts are those of one replica.
func TestSubscriptions(t *testing.T) {
	all := start(t, nil)
	old, modern, writer := all.dial(0), all.dial(1), all.dial(2)
	old.expect(`
		SUBSCRIBE news => *3 $9 subscribe $4 news :1
		PSUBSCRIBE n* => *3 $10 psubscribe $2 n* :2
		GET a => -ERR Can't execute 'get': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context
		NOSUCH => -ERR unknown command…
		PING => *2 $4 pong $0…
	`)
	modern.expect(`
		HELLO 3 => %7…
		SSUBSCRIBE news => >3 $10 ssubscribe $4 news :1
		GET a => _
	`)
	writer.expect("PUBLISH news one => :0\nSPUBLISH news two => :0\nPUBLISH other three => :0")
	old.expectReply("*3 $7 message $4 news $3 one", "*4 $8 pmessage $2 n* $4 news $3 one")
	modern.expectReply(">3 $8 smessage $4 news $3 two")
	all.dial(0).expect(`
		PUBSUB CHANNELS => *1 $4 news
		PUBSUB CHANNELS x* => *0
		PUBSUB NUMSUB news x => *4 $4 news :1 $1 x :0
		PUBSUB NUMPAT => :1
		PUBLISH news four => :2
	`)
	old.reply()
	old.reply()
	old.expect(`
		UNSUBSCRIBE => *3 $11 unsubscribe $4 news :1
		PUNSUBSCRIBE n* => *3 $12 punsubscribe $2 n* :0
		UNSUBSCRIBE => *3 $11 unsubscribe $-1 :0
		GET a => $-1
	`)
}

// Subscribers on all replicas receive messages in the same order.
func TestOneOrder(t *testing.T) {
	all := start(t, nil)
	const each = 100
	var subscribers []*client
	for i := range 3 {
		c := all.dial(i)
		c.expect("SUBSCRIBE news => *3 $9 subscribe $4 news :1")
		subscribers = append(subscribers, c)
	}
	for i := range 3 {
		writer := all.dial(i)
		go func() {
			for n := range each {
				fmt.Fprintf(writer, "PUBLISH news %d-%d\r\n", i, n)
			}
		}()
	}
	var got [3]strings.Builder
	for i, c := range subscribers {
		for range 3 * each {
			got[i].WriteString(c.reply() + "\n")
		}
	}
	if got[0].String() != got[1].String() || got[0].String() != got[2].String() {
		t.Error("the orders differ")
	}
}

// No message comes before the reply to SUBSCRIBE.
func TestReplyFirst(t *testing.T) {
	all := start(t, nil)
	done := make(chan struct{})
	defer close(done)
	go func() {
		for {
			select {
			case <-done:
				return
			default:
				if all.servers[0].hub.publish(ordinary, []byte("news"), []byte("x"), nil) > 0 {
					time.Sleep(50 * time.Microsecond) // or the subscriber is cut off as slow
				}
			}
		}
	}()
	for range 100 {
		c := all.dial(0)
		c.expect("SUBSCRIBE news => *3 $9 subscribe $4 news :1")
		c.Close()
	}
}

// A subscriber that does not read is cut off, and nobody waits for it.
func TestSlowSubscriber(t *testing.T) {
	all := start(t, nil)
	slow := all.dial(0)
	slow.expect("SUBSCRIBE news => *3 $9 subscribe $4 news :1")
	all.await(func() bool {
		return all.servers[0].hub.publish(ordinary, []byte("news"), make([]byte, 1<<20), nil) == 0
	})
	for slow.reply() != "closed" {
	}
}

// Subscribers that never read share one bound. A message counts once, and one that reads stays.
func TestSumOfOutboxes(t *testing.T) {
	const limit = 128 << 20
	all := start(t, withLimits(t, "maxmemory-clients", fmt.Sprint(limit)))
	queued := &all.servers[0].buffers.output
	h, reader, text := &all.servers[0].hub, all.dial(0), make([]byte, 1<<20)
	reader.do("SUBSCRIBE other")
	const deaf = 20
	for i := range deaf {
		all.dial(0).do(fmt.Sprint("SUBSCRIBE all ", i))
	}
	for range 16 {
		if receivers := h.publish(ordinary, []byte("all"), text, nil); receivers != deaf {
			t.Fatalf("%d subscribers are left", receivers)
		}
	}
	for i := range 8 * deaf {
		h.publish(ordinary, fmt.Append(nil, i%deaf), text, nil)
		if sum := queued.Load(); sum > limit {
			t.Fatalf("%d bytes wait", sum)
		}
	}
	all.await(func() bool { return h.subscribers(ordinary, "all") < deaf })
	reader.expect("PING => *2 $4 pong…")
	all.dial(0).do("CLIENT KILL TYPE pubsub")
	all.await(func() bool { return queued.Load() == 0 })
}

// The messages of one log entry share a write, however slowly the entry is applied.
func TestOneWriteForAnEntry(t *testing.T) {
	here, there := net.Pipe()
	defer here.Close()
	s := New(Config{})
	c := &conn{server: s, endpoint: &s.endpoint, Conn: there, protocol: 2}
	c.subscribe(ordinary, "a")
	_ = c.write()
	s.Store.Publish = func(toShard bool, channel, message []byte) int {
		time.Sleep(time.Millisecond)
		return s.published(toShard, channel, message)
	}
	r := store.Request{Protocol: 2}
	for range 20 {
		r.Commands = append(r.Commands, [][]byte{[]byte("publish"), []byte("a"), []byte("m")})
	}
	s.Store.Apply(replica.Command{Data: r.Append(nil)})
	b := make([]byte, joinBytes)
	_ = here.SetDeadline(time.Now().Add(testTimeout))
	n, err := here.Read(b)
	if got := strings.Count(string(b[:n]), "message"); got != len(r.Commands) {
		t.Errorf("the first write has %d messages: %v", got, err)
	}
}

// The index finds the same patterns as a search through all of them.
func TestPatternIndex(t *testing.T) {
	c, long := &conn{server: New(Config{}), endpoint: new(endpoint), protocol: 2},
		strings.Repeat("a", maxIndexedPrefix)
	names := []string{"", "*", "a", "ab", "a*", "b*", "a?", "*b", "[ab]b", `a\b`, `a\*`, `a\`,
		"\xff*", long, long + "*", long + "b*", long + "c"}
	for _, name := range names {
		c.hub.add(c, pattern, name)
	}
	for i, gone := range names {
		for _, channel := range names {
			want := 0
			for _, name := range names[i:] {
				if store.Match([]byte(name), []byte(channel)) {
					want++
				}
			}
			if got := c.hub.publish(ordinary, []byte(channel), nil, nil); got != want {
				t.Errorf("%q matches %d of %q, want %d", channel, got, names[i:], want)
			}
		}
		c.hub.remove(c, pattern, gone)
		if _, stays := c.hub.patterns.byPrefix[store.LiteralPrefix(gone)].Get(gone); stays {
			t.Errorf("%q stays in the index", gone)
		}
	}
}

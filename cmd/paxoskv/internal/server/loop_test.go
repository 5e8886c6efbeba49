package server

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"
)

// loopClient returns a client that the event loop is serving. No other client may be busy.
func (c *trio) loopClient(i int) *client {
	c.t.Helper()
	client := c.dial(i)
	c.lodge(i, client)
	return client
}

func (c *trio) lodge(i int, client *client) {
	c.t.Helper()
	before := c.servers[i].onLoop.Load()
	c.await(func() bool {
		client.do("EXISTS nothing")
		return c.servers[i].onLoop.Load() > before
	})
}

// Event-loop and goroutine commands are mixed, in bursts split anywhere. Replies stay in order.
func TestBothWaysInOrder(t *testing.T) {
	all := start(t, nil)
	c, r := all.loopClient(0), rand.New(rand.NewPCG(1, 2))
	large := strings.Repeat("x", 300<<10)
	c.Write(fmt.Appendf(nil, "*3\r\n$3\r\nSET\r\n$5\r\nlarge\r\n$%d\r\n%s\r\n", len(large), large))
	c.reply()
	c.expect("SET n 0 => +OK \n SET ends 1 EX 100000 => +OK")
	for n, round := 0, 0; round < 150; round++ {
		if round%10 == 0 {
			all.lodge(0, c)
		}
		var burst string
		var want []string
		for range 1 + r.IntN(6) {
			pairs := [][2]string{{"*2\r\n$4\r\nINCR\r\n$1\r\nn", fmt.Sprint(":", n+1)},
				{"STRLEN n", fmt.Sprint(":", len(fmt.Sprint(n)))}, {"GET ends", "$1 1"},
				{"LPUSH n 1", "-WRONGTYPE"}, {"PING", "+PONG"}, {"GET", "-ERR wrong number"},
				{`EVAL "return tonumber(redis.call('GET', 'n'))" 0`, fmt.Sprint(":", n)},
				{"GET large", fmt.Sprint("$", len(large), " x")},
				{"GETEX large PERSIST", fmt.Sprint("$", len(large), " x")},
				{"SET wide " + large[:5000], "+OK"}}
			k := r.IntN(4)
			if r.IntN(12) == 0 {
				k = r.IntN(len(pairs))
			}
			burst, want = burst+pairs[k][0]+"\r\n", append(want, pairs[k][1])
			if k == 0 {
				n++
			}
		}
		cut := r.IntN(len(burst))
		fmt.Fprint(c, burst[:cut])
		time.Sleep(time.Duration(r.IntN(2)) * time.Millisecond)
		fmt.Fprint(c, burst[cut:])
		for _, w := range want {
			if got := c.reply(); got != w && (w[0] == ':' || !strings.HasPrefix(got, w)) {
				t.Fatalf("%.200q: got %.40q, want %q", burst, got, w)
			}
		}
	}
}

// Clients whose bursts wait for the same cycle share requests. Each gets its own replies, from its
// own database and in its own protocol.
func TestLoopClientsShareRequests(t *testing.T) {
	const clients, rounds = 24, 30
	all := start(t, nil)
	var conns []*client
	for i := range clients {
		c := all.dial(0)
		c.do(fmt.Sprint("SELECT ", i/6%2))
		c.do(fmt.Sprint("HELLO ", 2+i/12))
		c.do(fmt.Sprintf("SET n%d %d000", i, i+1))
		all.lodge(0, c)
		conns = append(conns, c)
	}
	before := all.applied.Load()
	for round := range rounds {
		for i, c := range conns {
			c.send(fmt.Sprintf("INCR n%d\r\nZMSCORE none a b\r\nLPUSH n%[1]d x\r\nSET pad %s", i,
				strings.Repeat("x", 1+i%5*100)))
		}
		for i, c := range conns {
			want := fmt.Sprint(":", (i+1)*1000+round+1, []string{"*2 $-1 $-1", "*2 _ _"}[i/12])
			got, refusal := c.reply()+c.reply(), c.reply()
			if got != want || !strings.HasPrefix(refusal, "-WRONGTYPE") || c.reply() != "+OK" {
				t.Fatalf("client %d: got %s and %s, want %s", i, got, refusal, want)
			}
		}
	}
	t.Logf("%d bursts in %d requests", clients*rounds, all.applied.Load()-before)
}

// The loop uses the database and the protocol of each connection.
func TestLoopClientsKeepTheirSettings(t *testing.T) {
	all := start(t, nil)
	a, b := all.loopClient(0), all.dial(0)
	b.expect("SELECT 3 => +OK \n HELLO 3 => %…")
	all.lodge(0, b)
	b.expect("GET k => _ \n SET k b => +OK")
	a.expect("GET k => $-1")
	if list := all.dial(0).do("CLIENT LIST"); !strings.Contains(list, "cmd=set") {
		t.Errorf("no client's last command is SET: %s", list)
	}
	b.expect("MULTI => +OK")
	for range 10 {
		b.expect("INCR n => +QUEUED")
	}
	b.expect("DISCARD => +OK \n GET n => _")
}

// A client that does not read, and one that has sent half a command, hold nobody up. The replies
// of others pass through the same buffers meanwhile, and leave the slow client's as they are.
func TestSlowLoopClients(t *testing.T) {
	const gets = 2000
	all := start(t, nil)
	slow, half, other := all.loopClient(0), all.loopClient(0), all.loopClient(0)
	valueOf := func(key int) string { return strings.Repeat(fmt.Sprint(key), 20_000) }
	for key := range 8 {
		other.expect(fmt.Sprint("SET ", key, " ", valueOf(key), " => +OK"))
	}
	all.lodge(0, other)
	fmt.Fprint(half, "*3\r\n$3\r\nSET\r\n$4\r\nhalf\r\n$2\r\no")
	for range gets / 4 { // far more than the sockets take
		slow.send("GET 0\r\nGET 1\r\nGET 2\r\nGET 3")
		if got := other.do("MGET half 4 5 6 7"); !strings.HasPrefix(got, "*5 $-1 $20000 444") {
			t.Fatalf("the other client gets %.40q", got)
		}
	}
	all.lodge(0, other)
	half.expect("k => +OK \n GET half => $2 ok")
	for i := range gets {
		if got := slow.reply(); got != "$20000 "+valueOf(i%4) {
			t.Fatalf("reply %d: %.40q", i, got)
		}
	}
}

// However such a client ends, its goroutine does. One that only stops sending gets its replies.
func TestLoopClientsEnd(t *testing.T) {
	all := start(t, nil)
	s := all.servers[0]
	for name, end := range map[string]func(c *client, id string){
		"closes": func(c *client, _ string) { c.send("INCR n"); c.Close() },
		"resets": func(c *client, _ string) {
			fmt.Fprint(c, "INCR n\r\nINCR")
			_ = c.Conn.(*net.TCPConn).SetLinger(0)
			c.Close()
		},
		"stops sending": func(c *client, _ string) {
			c.send("SET a 1\r\nGET a")
			_ = c.Conn.(*net.TCPConn).CloseWrite()
			if got := c.reply() + c.reply() + c.reply(); got != "+OK$1 1closed" {
				t.Errorf("after its last command: %s", got)
			}
		},
		"is killed": func(c *client, id string) {
			all.dial(0).expect("CLIENT KILL ID " + id + " => :1")
			c.expect("GET a => closed")
		},
		"speaks nonsense": func(c *client, _ string) {
			c.expect("*x => -ERR Protocol error…")
			c.Close()
		},
	} {
		c := all.dial(0)
		id := c.id()
		all.lodge(0, c)
		end(c, id)
		t.Log(name)
		all.await(func() bool { return s.clients.get(number([]byte(id))) == nil })
	}
	c := all.loopClient(0)
	all.stop(0)
	c.expectReply("closed")
}

// When the quorum is lost, a read is rejected, and a write's outcome is unknown.
func TestLoopClientsLoseTheQuorum(t *testing.T) {
	t.Parallel()
	all := start(t, nil)
	reader, writer, late := all.loopClient(0), all.loopClient(0), all.loopClient(0)
	all.stop(1)
	all.stop(2)
	writer.send("SET a 1")
	reader.expect("GET a => -CLUSTERDOWN…")
	// A slow machine may have lost the quorum before the write.
	if got := writer.reply(); got != "closed" && !strings.HasPrefix(got, "-CLUSTERDOWN") {
		t.Errorf("the write: %s", got)
	}
	late.expect("SET a 2 => -CLUSTERDOWN…")
}

func TestLoopClientsPause(t *testing.T) {
	all := start(t, nil)
	c, operator := all.loopClient(0), all.dial(0)
	operator.expect("CLIENT PAUSE 1000000 WRITE => +OK")
	before := all.servers[0].stats.commands.Load()
	c.send("SET a 1")
	all.await(func() bool { return all.servers[0].stats.commands.Load() > before })
	operator.expect("GET a => $-1 \n GET a => $-1 \n CLIENT UNPAUSE => +OK")
	c.expectReply("+OK")
}

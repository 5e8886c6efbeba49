package server

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"wirepaxos/internal/tier"
)

func plain(l net.Listener) net.Listener { return l }

// sendAll writes text without reading.
func (c *client) sendAll(text string) {
	c.t.Helper()
	socket := c.Conn
	if secure, ok := socket.(*tls.Conn); ok {
		socket = secure.NetConn()
	}
	_ = socket.(*net.TCPConn).SetWriteBuffer(128 << 10)
	_ = c.SetWriteDeadline(time.Now().Add(testTimeout))
	if _, err := io.WriteString(c, text); err != nil {
		c.t.Fatalf("the replica does not read: %v", err)
	}
}

// Each kind of connection takes a pipeline that is far larger than the sockets' buffers, before the
// client reads anything. The replies are complete and in order.
func TestPipelineBeforeReading(t *testing.T) {
	const commands = 1000
	all := start(t, nil)
	const keys = 7 // their values differ, so that a buffer that is reused too early shows
	valueOf := func(i int) string { return strings.Repeat(fmt.Sprint(i%keys), 3000) }
	for i := range keys {
		all.dial(0).expect(fmt.Sprint("SET ", i, " ", valueOf(i), " => +OK"))
	}
	readOnly := func(l net.Listener) net.Listener { return readOnlyListener{l} }
	get, echo := "GET %[2]d\r\nEXISTS %[1]s", "ECHO %[1]s"
	for _, test := range []struct {
		name                 string
		as                   func(net.Listener) net.Listener
		secure               *tls.Config
		first, command, last string
	}{
		{"loop", plain, nil, "", get, ""},
		{"goroutine", plain, nil, "", echo, ""},
		{"TLS", overTLS(t), clientTLS, "", echo, ""},
		{"read-only", readOnly, nil, "", echo, ""},
		{"subscribed", plain, nil, "SUBSCRIBE news", "PING %[1]s", ""},
		{"quits", plain, nil, "", echo, "QUIT"},
		{"malformed", plain, nil, "", echo, "*x"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			c := all.dialAt(all.listen(0, test.as), test.secure)
			c.t = t
			for range 2 * 4 { // enough to move to the loop
				c.do("EXISTS k")
			}
			if test.first != "" {
				c.do(test.first)
			}
			var text strings.Builder
			for i := range commands {
				fmt.Fprintf(&text, test.command+"\r\n", fmt.Sprint(valueOf(i), i), i%keys)
			}
			c.sendAll(text.String())
			if test.last != "" {
				c.sendAll(test.last + "\r\n" + text.String())
			}
			for i := range commands {
				got, want := c.reply(), fmt.Sprint(valueOf(i), i)
				if test.command == get {
					got, want = got+c.reply(), valueOf(i)+":0"
				}
				if !strings.HasSuffix(got, " "+want) {
					t.Fatalf("reply %d is %.20q…%q", i, got, got[max(0, len(got)-10):])
				}
			}
			if test.last == "" {
				c.expect("RESET => +RESET")
			} else if got := c.reply(); got != "+OK" && !strings.HasPrefix(got, "-ERR Protocol") {
				t.Errorf("the last reply is %q", got)
			}
		})
	}
}

// A client that ends its input gets the replies that are queued, also over TLS at any size of them.
func TestQueuedRepliesOutliveTheInput(t *testing.T) {
	all := start(t, nil)
	const size = 40_000
	s := all.servers[0]
	valueOf := func(i int) string { return strings.Repeat(fmt.Sprintf("%04d", i), size/4) }
	for _, secure := range []*tls.Config{nil, clientTLS} {
		as := plain
		if secure != nil {
			as = overTLS(t)
		}
		c := all.dialAt(all.listen(0, as), secure)
		id, sent := number([]byte(c.id())), 0
		for own := s.clients.get(id); own.outbox.backlog().chunks == 0; sent++ {
			before := s.stats.sent.Load()
			c.send("ECHO " + valueOf(sent))
			all.await(func() bool {
				return s.stats.sent.Load() >= before+size || own.outbox.backlog().chunks > 0
			})
		}
		_ = c.Conn.(interface{ CloseWrite() error }).CloseWrite()
		for i := range sent {
			if got := c.reply(); got != "$40000 "+valueOf(i) {
				t.Fatalf("reply %d of %d is %.20q", i, sent, got)
			}
		}
		c.expectReply("closed")
	}
}

// A blocked client may send more than one request can hold.
func TestLongPipelineWhileBlocked(t *testing.T) {
	tier.Long(t)
	all := start(t, nil).heavy()
	c, line := all.dial(0), "EXISTS "+strings.Repeat("k", 10_000)+"\r\nINCR n\r\n"
	pairs := (maxFrame + 4<<20) / len(line)
	id := c.id()
	c.sendAll("BLPOP q 0\r\n" + strings.Repeat(line, pairs))
	other := all.dial(0)
	all.await(func() bool { return other.field(id, "qbuf") == pairs*len(line) })
	other.expect("RPUSH q a => :1")
	c.expectReply("*2 $1 q $1 a")
	for i := range pairs {
		c.expectReply(":0", fmt.Sprint(":", i+1))
	}
}

// Replies are produced at the pace of a client that reads, and at once for one that does not.
func TestPace(t *testing.T) {
	s := New(Config{})
	synctest.Test(t, func(t *testing.T) {
		const replies, size = 10, 1 << 20
		here, there := net.Pipe()
		defer here.Close()
		c := &conn{server: s, endpoint: &s.endpoint, Conn: there, trusted: true}
		go func() {
			for range replies {
				c.out.Buffer = make([]byte, size)
				_ = c.write()
			}
		}()
		for range 2 * size / writeBytes {
			time.Sleep(stallTimeout / 2)
			if got := c.outbox.backlog().size(); got > size {
				t.Fatalf("%d bytes wait for a client that reads", got)
			}
			_, _ = io.CopyN(io.Discard, here, writeBytes)
		}
		time.Sleep(2 * stallTimeout)
		if got := c.outbox.backlog().size(); got != (replies-2)*size {
			t.Errorf("%d bytes wait for a client that has stopped reading", got)
		}
	})
}

// After a protocol error the client may go on writing for as long as it takes, but not stay silent.
func TestLingerLastsWhileTheClientWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		s := New(Config{})
		c := &conn{server: s, endpoint: &s.endpoint, Conn: there}
		go func() {
			defer there.Close()
			c.finish(true)
		}()
		for _, pause := range []time.Duration{0, 9, 9, 9, 11} {
			time.Sleep(pause * lingerTimeout / 10)
			synctest.Wait()
			if _, err := here.Write([]byte("x")); (err != nil) != (pause > 10) {
				t.Errorf("after %d tenths of the timeout: %v", pause, err)
			}
		}
	})
}

// Small replies share memory in the queue.
func TestSmallRepliesAreJoined(t *testing.T) {
	here, there := net.Pipe()
	defer here.Close()
	s := New(Config{})
	c := &conn{server: s, endpoint: &s.endpoint, Conn: there}
	want := ""
	for i := range 1000 {
		c.out.Int(int64(i))
		want += string(c.out.Buffer)
		_ = c.write()
	}
	if got := s.buffers.output.Load(); got > int64(2*len(want)) {
		t.Errorf("%d bytes of replies take %d", len(want), got)
	}
	got := make([]byte, len(want))
	if _, err := io.ReadFull(here, got); err != nil || string(got) != want {
		t.Errorf("got %.100q, %v", got, err)
	}
	c.outbox.finish()
	if got := s.buffers.output.Load(); got != 0 || !c.outbox.isBypassed() {
		t.Errorf("%d bytes stay", got)
	}
}

// A reply that the socket takes costs no allocation.
func TestDirectWriteDoesNotAllocate(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	(&trio{t: t}).dialAt(l.Addr().String(), nil)
	there, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer there.Close()
	s, reply := New(Config{}), []byte("+OK\r\n")
	c := &conn{server: s, endpoint: &s.endpoint, Conn: there}
	if n := testing.AllocsPerRun(100, func() {
		c.updateInfo()
		c.out.Buffer = reply
		_ = c.write()
	}); n != 0 || c.outbox.behind {
		t.Errorf("%v allocations; queued: %v", n, c.outbox.behind)
	}
}

package server

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/store"
	"wirepaxos/paxos/cluster"
)

// watches reports whether heartbeats come from n peers. Their connections are no clients then.
func (s *Server) watches(n int) bool {
	return len(slices.DeleteFunc(s.peers.known(), func(p peer) bool {
		return p.health != up && p.health != isPrimary
	})) == n
}

// connect returns a client of a server that needs no listener. as says of which port.
func connect(t *testing.T, s *Server, as func(net.Conn) net.Conn) *client {
	near, far := net.Pipe()
	t.Cleanup(func() { far.Close() })
	if as != nil {
		near = as(near)
	}
	go s.serve(near)
	return &client{far, t, bufio.NewReader(far)}
}

func asReadOnly(c net.Conn) net.Conn { return readOnlyConn{c} }

// idle returns the server of node 1, without a replica. It knows nodes 2 and 3.
func idle(t *testing.T) *Server {
	s := New(Config{Node: 1, Primary: "mymaster", Address: "a:1", ReadOnlyAddress: "a:21"})
	t.Cleanup(s.Close)
	for _, hello := range []string{"2 b:2 ", `ports 2 id2 "b:12" "b:22"`, "3 c:3 ?"} {
		s.hear(hello)
	}
	return s
}

const askAddress = "SENTINEL get-master-addr-by-name mymaster"

// instances returns the address and flags of each server in a reply.
func instances(reply string) (all []string) {
	words := strings.Fields(reply)
	for i, w := range words {
		if w == "ip" {
			all = append(all, fmt.Sprintf("%s:%s %s", words[i+2], words[i+6], words[i+14]))
		}
	}
	return all
}

func (c *client) expectInstances(command string, want ...string) {
	c.t.Helper()
	if got := instances(c.do(command)); !slices.Equal(got, want) {
		c.t.Errorf("%s: got %q, want %q", command, got, want)
	}
}

// Each port lists what answers in that role, and says what is down.
func TestLists(t *testing.T) {
	s := idle(t)
	s.quorum.find()
	s.claimed(store.Primary{Epoch: 1, Node: 3, Address: "c:3"}, 0)
	shared, own := connect(t, s, nil), connect(t, s.sentinel, nil)
	shared.expectInstances("SENTINEL sentinels mymaster", "b:2 sentinel", "c:3 sentinel")
	own.expectInstances("SENTINEL sentinels mymaster", "b:12 sentinel")
	s.setHealth(2, down)
	s.setHealth(3, down) // the log says whether the master is
	for _, c := range []*client{shared, own} {
		c.expect(askAddress + ` => *2 $1 c $1 3
			SENTINEL get-master-addr-by-name other => *-1
			SENTINEL master other => -ERR No such master with that name
			SENTINEL ckquorum mymaster => +OK…`)
		c.expectInstances("SENTINEL masters", "c:3 master")
		c.expectInstances("SENTINEL replicas mymaster", "b:22 s_down,slave", "a:21 slave")
	}
	s.claimed(store.Primary{Epoch: 2, Node: 1, Address: "a:1"}, 0)
	own.expectInstances("SENTINEL slaves mymaster", "b:22 s_down,slave")
}

// Subscribers of both ports hear of each change of the master, and of nothing else. A replica
// without a quorum follows the heartbeats, and sends its clients away.
func TestSwitch(t *testing.T) {
	s := idle(t)
	subscribers := []*client{connect(t, s, nil), connect(t, s.sentinel, nil)}
	for _, c := range subscribers {
		c.do("SUBSCRIBE +switch-master")
		c.do("PING")
	}
	hears := func(want string) {
		t.Helper()
		for _, c := range subscribers {
			if got := c.reply(); !strings.HasSuffix(got, " mymaster "+want) {
				t.Errorf("subscribers heard %s, want %s", got, want)
			}
		}
	}
	s.claimed(store.Primary{Epoch: 1, Node: 2, Address: "b:2"}, 0) // from the old log
	s.claimed(store.Primary{Epoch: 2, Node: 3, Address: "c:3"}, 0)
	s.quorum.find()
	s.choosePrimary()
	s.claimed(store.Primary{Epoch: 2, Node: 3, Address: "c:3", Ends: time.Hour}, store.Grace)
	s.claimed(store.Primary{Epoch: 3, Node: 1, Address: "a:1"}, 0)
	hears("c 3 a 1")

	c := connect(t, s, nil)
	s.quorum.lose(errors.New("cut off"))
	s.setHealth(2, up)
	c.expectInstances("SENTINEL masters", "a:1 s_down,master")
	s.setHealth(3, isPrimary)
	hears("a 1 c 3")
	if got := c.reply(); got != "closed" {
		t.Errorf("a client of the old master got %s", got)
	}
	connect(t, s, nil).expectInstances("SENTINEL masters", "c:3 master")
}

// Until the cluster can agree, a replica names itself, or one that has a quorum. It finds that out
// from an older replica too.
func TestBelowLevel(t *testing.T) {
	older, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer older.Close()
	go func() {
		if c, err := older.Accept(); err == nil {
			defer c.Close()
			in := bufio.NewScanner(c)
			for in.Scan() && in.Text() != "SENTINEL CKQUORUM mymaster" {
				fmt.Fprint(c, "-NOAUTH Authentication required.\r\n")
			}
			fmt.Fprint(c, "+OK 2 usable Sentinels.\r\n")
		}
	}()
	s := idle(t)
	s.hear("3 " + older.Addr().String())
	s.quorum.find()
	s.settle()
	s.setHealth(2, down)
	s.setHealth(3, s.readHeartbeats(3))
	c := connect(t, s, nil)
	c.expectInstances("SENTINEL masters", "a:1 master")
	s.quorum.lose(errors.New("cut off"))
	s.choosePrimary()
	c.expectInstances("SENTINEL masters", older.Addr().String()+" master")
}

// A replica claims only for a reason, so an idle cluster writes nothing.
func TestReasonsToClaim(t *testing.T) {
	s := idle(t)
	s.setHealth(2, isPrimary)
	s.setHealth(3, down)
	if s.wantsClaim(store.Primary{}) {
		t.Error("it claims without a quorum")
	}
	s.quorum.find()
	for p, want := range map[store.Primary]bool{
		{}:                                  true,
		{Epoch: 1, Node: 1, Address: "a:1"}: false,
		{Epoch: 1, Node: 1, Address: "a:1", Ends: 1}: true,
		{Epoch: 1, Node: 1, Address: "moved:1"}:      true,
		{Epoch: 1, Node: 2}:                          false,
		{Epoch: 1, Node: 2, Ends: 1}:                 false,
		{Epoch: 1, Node: 3}:                          true,
		{Epoch: 1, Node: 4}:                          true,
	} {
		if s.wantsClaim(p) != want {
			t.Errorf("with %+v it claims: %v", p, !want)
		}
	}
}

// Heartbeats tell of a replica's end, and their connections are no clients.
func TestHeartbeats(t *testing.T) {
	all := start(t, func(c *Config) { c.Password = "secret" })
	s := all.servers[0]
	all.await(func() bool { return s.clients.count() == 0 })
	all.stop(2)
	all.await(func() bool { return s.peers.get(3).health == down && s.watches(1) })
}

// A Sentinel's port needs no password, and gives nothing away that one guards.
func TestSentinelPort(t *testing.T) {
	all := start(t, func(c *Config) { c.Password = "secret" })
	c := connect(t, all.servers[0].sentinel, nil)
	const unknown = " => -ERR unknown command…\n"
	c.expect(`
		PING => +PONG
		CLIENT SETNAME me => +OK
		ROLE => *2 $8 sentinel *1 $8 mymaster
		` + askAddress + ` => *2 $9 127.0.0.1…
		AUTH wrong => -WRONGPASS…
		SUBSCRIBE ` + strings.Repeat("x", 129) + ` => -ERR a Sentinel has no such channels…
		GET a` + unknown + "PUBLISH a b" + unknown + "CLIENT LIST" + unknown + "MULTI" + unknown +
		"CONFIG GET *" + unknown + "SENTINEL HEARTBEAT" + unknown)
	if got := c.do("INFO"); !strings.Contains(got, "redis_mode:sentinel") ||
		!strings.Contains(got, "master0:name=mymaster,status=ok,address=127.0.0.1:") ||
		strings.Contains(got, "role:") {
		t.Errorf("INFO says %s", got)
	}
	if got := c.do("HELLO 3"); !strings.Contains(got, "mode $8 sentinel") {
		t.Errorf("HELLO says %s", got)
	}
	c.do("PSUBSCRIBE *")
	all.dial(0).expect(askAddress + ` => -NOAUTH…
		AUTH secret => +OK
		PUBLISH news secret => :0`)
	for i := 1; i < mostSentinelChannels; i++ {
		c.expect(fmt.Sprint("SUBSCRIBE ", i, " => >3 $9 subscribe…"))
	}
	c.expect("SUBSCRIBE more => -ERR a Sentinel has no such channels…\nAUTH secret => +OK")
	connect(t, all.servers[0].sentinel, nil).expect("*11 => -ERR Protocol error…")
}

func TestReadOnlyPort(t *testing.T) {
	all := start(t, nil)
	all.dial(0).expect("SET a 1 => +OK\nROLE => *3 $6 master…")
	c := connect(t, all.servers[1], asReadOnly)
	c.expect(`
		ROLE => *5 $5 slave $9 127.0.0.1…
		GET a => $1 1
		SET a 2 => -READONLY…
		BLPOP list 0 => -READONLY…
		EVAL "return redis.call('GET', 'a')" 0 => $1 1
		EVAL "return redis.call('DEL', 'a')" 0 => -ERR Write commands are not allowed…
		MULTI => +OK
		DEL a => -READONLY…
		EXEC => -EXECABORT…
		GET a => $1 1
	`)
	if got := c.do("INFO replication"); !strings.Contains(got, "role:slave master_host:127.0.0.1") {
		t.Errorf("INFO says %s", got)
	}
	if got := c.do("HELLO"); !strings.Contains(got, "role $7 replica") {
		t.Errorf("HELLO says %s", got)
	}
}

// Until a replica knows whether it has a quorum, it says what a Redis says while it starts.
func TestLoading(t *testing.T) {
	s := idle(t)
	c := connect(t, s, nil)
	c.expect(`
		PING => -LOADING Redis is loading the dataset in memory
		GET a => -LOADING…
		SET a 1 => -LOADING…
		WATCH a => -LOADING…
		INFO persistence => $57 # Persistence loading:1 …
		READONLY => +OK
		GET a => -LOADING…
	`)
	connect(t, s.sentinel, nil).expect("PING => +PONG")
	s.quorum.lose(errors.New("alone"))
	c.expect(`
		PING => +PONG
		SET a 1 => -CLUSTERDOWN alone
		INFO persistence => $57 # Persistence loading:0 …
	`)
}

// A replica that serves only its own machine cannot send clients to the loopback of another one.
func TestAlone(t *testing.T) {
	for _, c := range []struct {
		other string
		o     Options
		want  bool
	}{
		{"192.0.2.2", Options{Listen: ":6379"}, true},
		{"192.0.2.2", Options{Listen: "127.0.0.1:6379", PasswordFile: "x"}, true},
		{"192.0.2.2", Options{Listen: ":6379", PasswordFile: "x"}, false},
		{"192.0.2.2", Options{Listen: ":6379", Announce: "127.0.0.1:7001"}, false},
		{"192.0.2.1", Options{Listen: ":6379"}, false},
		{"127.0.0.2", Options{Listen: ":6379"}, false},
	} {
		c.o.Node, c.o.File = 1, &cluster.File{Nodes: []cluster.Node{
			{ID: 1, IP: netip.MustParseAddr("192.0.2.1")},
			{ID: 2, IP: netip.MustParseAddr(c.other)}}}
		if c.o.isAlone() != c.want {
			t.Errorf("beside %s with %+v it is alone: %v", c.other, c.o, !c.want)
		}
	}
	s := idle(t)
	s.Alone = true
	s.quorum.find()
	s.keepPrimary()
	s.claimed(store.Primary{Epoch: 1, Node: 2, Address: "b:2"}, 0)
	connect(t, s, nil).expectInstances("SENTINEL masters", "a:1 master")
}

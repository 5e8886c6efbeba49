package server

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/cluster"
)

// connect returns a client of a server that needs no listener.
func connect(t *testing.T, s *Server, port int) *client {
	near, far := net.Pipe()
	t.Cleanup(func() { far.Close() })
	switch port {
	case asSentinel:
		go s.serve(near, &s.sentinelPort)
	case asReadOnly:
		go s.serve(readOnlyConn{near}, &s.endpoint)
	default:
		go s.serve(near, &s.endpoint)
	}
	return &client{far, t, bufio.NewReader(far)}
}

const asPrimary, asSentinel, asReadOnly = 0, 1, 2

// idle returns the server of node 1, without a replica.
func idle(t *testing.T) *Server {
	s := New(Config{Node: 1, Primary: "mymaster", Address: "a:1", ReadOnlyAddress: "a:21"})
	t.Cleanup(s.Close)
	return s
}

const askAddress = "SENTINEL get-master-addr-by-name mymaster"

// Subscribers on both ports are notified of a new master. A deposed one disconnects its other
// clients.
func TestSwitch(t *testing.T) {
	s := idle(t)
	s.quorum.find()
	s.Store.Claimed(store.Primary{Epoch: 1, Node: 3, Address: "c:3"}, 0)
	subscribers := []*client{connect(t, s, asPrimary), connect(t, s, asSentinel)}
	for _, c := range subscribers {
		c.expect(askAddress + ` => *2 $1 c $1 3
			SENTINEL get-master-addr-by-name other => *-1
			SENTINEL master other => -ERR No such master with that name
			SENTINEL masters => *1 *40 $4 name $8 mymaster $2 ip $1 c…
			SENTINEL replicas mymaster => *1 *38 $4 name $4 a:21…
			SENTINEL ckquorum mymaster => +OK 1 usable…
			SUBSCRIBE +switch-master => *3…
			PING => *2…`)
	}
	c := connect(t, s, asPrimary)
	c.expect("PING => +PONG")
	s.sentinel.Deposed()
	c.expectReply("closed")
	s.Store.Claimed(store.Primary{Epoch: 2, Node: 1, Address: "a:1"}, 0)
	for _, c := range subscribers {
		c.expectReply("*3 $7 message $14 +switch-master $16 mymaster c 3 a 1")
	}
}

// The patterns of node-redis hear of a new master on both ports. An application that subscribes to
// everything gets +switch-master alone.
func TestEventsAndPatterns(t *testing.T) {
	s := idle(t)
	s.quorum.find()
	s.sentinel.Hear("3 c:3 ")
	s.Store.Claimed(store.Primary{Epoch: 1, Node: 3, Address: "c:3"}, 0)
	listen := func(port int, like string) *client {
		c := connect(t, s, port)
		c.expect("PSUBSCRIBE " + like + " => *3…\nPING => *2…")
		return c
	}
	nodeRedis := []*client{listen(asPrimary, "+slave"), listen(asSentinel, "+slave")}
	application, monitor := listen(asPrimary, "*"), listen(asSentinel, "*")
	s.Store.Claimed(store.Primary{Epoch: 2, Node: 1, Address: "a:1"}, 0)
	s.hub.publish(ordinary, []byte("news"), []byte("x"), nil)
	const demoted = "$6 +slave $28 slave c:3 c 3 @ mymaster a 1"
	for _, c := range nodeRedis {
		c.expectReply("*4 $8 pmessage $6 +slave " + demoted)
	}
	for c, next := range map[*client]string{application: "$4 news $1 x", monitor: demoted} {
		c.expectReply("*4 $8 pmessage $1 * $14 +switch-master $16 mymaster c 3 a 1")
		c.expectReply("*4 $8 pmessage $1 * " + next)
	}
}

// Heartbeats detect a stopped replica, and their connections are not listed as clients.
func TestHeartbeats(t *testing.T) {
	all := start(t, func(c *Config) { c.Password = "secret" })
	s := all.servers[0]
	all.await(func() bool { return s.clients.count() == 0 })
	all.stop(2)
	all.awaitReply(0, "SENTINEL CKQUORUM mymaster", "+OK 2 usable")
}

// The Sentinel port needs no password, and exposes nothing that the password protects.
func TestSentinelPort(t *testing.T) {
	all := start(t, func(c *Config) { c.Password = "secret" })
	c := connect(t, all.servers[0], asSentinel)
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
	c.do("PSUBSCRIBE new*")
	all.dial(0).expect(askAddress + ` => -NOAUTH…
		AUTH secret => +OK
		PUBLISH news secret => :0`)
	for i := 1; i < maxSentinelChannels; i++ {
		c.expect(fmt.Sprint("SUBSCRIBE ", i, " => >3 $9 subscribe…"))
	}
	c.expect("SUBSCRIBE more => -ERR a Sentinel has no such channels…\nAUTH secret => +OK")
	connect(t, all.servers[0], asSentinel).expect("*11 => -ERR Protocol error…")
}

// The Sentinel port takes the commands by which clients set a connection up. It tracks no key, and
// leaves the tracking of other clients alone.
func TestSentinelHandshakes(t *testing.T) {
	all := startRising(t, 0, nil).heavy()
	c, cached := connect(t, all.servers[0], asSentinel), all.tracking("BCAST")
	c.expect(`
		CLIENT TRACKING ON OPTIN => +OK
		CLIENT CACHING YES => +OK
		CLIENT TRACKINGINFO => *6 $5 flags *3 $2 on $5 optin $11 caching-yes…
		CLIENT GETREDIR => :0
		CLIENT TRACKING MAYBE => -ERR syntax error
		CLIENT TRACKING OFF => +OK
		CLIENT NO-EVICT ON => +OK
		CLIENT REPLY ON => +OK
		CLIENT NOTHING => -ERR unknown subcommand…
		CLIENT KILL TYPE normal => -ERR unknown command…
		CLIENT PAUSE 1 => -ERR unknown command…
		CLIENT UNBLOCK 1 => -ERR unknown command…
		ACL WHOAMI => $7 default
		COMMAND COUNT => :14
		COMMAND INFO get ping => *2 $-1 *10 $4 ping…
		SENTINEL PENDING-SCRIPTS => *0
		SENTINEL REMOVE mymaster => -ERR this Sentinel has no settings…
		HELLO 3 => %7…
		CLIENT TRACKING ON BCAST => +OK
		CLIENT TRACKING OFF => +OK
		CLIENT TRACKING ON BCAST => +OK`)
	all.dial(0).expect("SET secret 1 => +OK")
	cached.expectReply(">2 $10 invalidate *1 $6 secret")
	c.expect("PING => +PONG")
	if got := c.do("CLIENT INFO"); !strings.Contains(got, " flags=N ") {
		t.Errorf("CLIENT INFO says %s", got)
	}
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
	c := connect(t, s, asPrimary)
	c.expect(`
		PING => -LOADING Redis is loading the dataset in memory
		GET a => -LOADING…
		SET a 1 => -LOADING…
		WATCH a => -LOADING…
		INFO persistence => $57 # Persistence loading:1 …
		READONLY => +OK
		GET a => -LOADING…
	`)
	connect(t, s, asSentinel).expect("PING => +PONG")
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
}

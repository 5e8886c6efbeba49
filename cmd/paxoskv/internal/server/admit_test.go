package server

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos/control"
)

const tooMany = "-ERR max number of clients reached"

// The peers' heartbeats take no client's place. A series of refusals gets two lines in the log.
func TestMaxClients(t *testing.T) {
	var log logLines
	all := start(t, log.attach)
	s, first, second := all.servers[0], all.dial(0), all.dial(0)
	second.expect("PING => +PONG")
	first.expect("CONFIG SET maxclients 3 => +OK")
	all.dial(0).expect("PING => +PONG")
	for range 5 {
		all.dial(0).expectReply(tooMany, "closed")
	}
	if got := first.info(); got["rejected_connections"] != 5 || got["connected_clients"] != 3 {
		t.Errorf("INFO has %v", got)
	}
	s.noteRoom(time.Now().Add(refusalGap))
	if log.count("refused", "--maxclients is 3") != 1 || log.count("accepted again") != 0 {
		t.Error("while the replica is full, its log is not one line")
	}
	warns := func() bool {
		status := control.Status{Health: &control.ClusterHealth{}}
		s.status(&status)
		warned := strings.Contains(fmt.Sprint(status.Trouble), "--maxclients is 3")
		if warned != (status.Health.Verdict == control.Degraded) {
			t.Errorf("the verdict is %v, with %q", status.Health.Verdict, status.Trouble)
		}
		return warned
	}
	if !warns() {
		t.Error("the status does not show the refusals")
	}
	second.Close()
	all.await(func() bool {
		s.checkClients(time.Now().Add(refusalGap))
		return log.count("accepted again", "5 were refused") == 1
	})
	if warns() {
		t.Error("the status still shows the refusals")
	}
	all.dial(0).expect("PING => +PONG")
	if !warns() {
		t.Error("the status does not show that the next client would be refused")
	}
}

// All ports share the descriptors, and a limit that is lowered counts at once.
func TestClientsFollowTheLimitOnFiles(t *testing.T) {
	var log logLines
	var share atomic.Int64
	share.Store(100)
	all := start(t, func(c *Config) {
		log.attach(c)
		c.readFiles = func() sys.Files { return sys.Files{Limit: 77, Clients: int(share.Load())} }
	})
	sentinels := all.listen(0, func(l net.Listener) net.Listener { return sentinelListener{l} })
	share.Store(8)
	for range 4 {
		all.dialAt(sentinels, nil).expect("PING => +PONG")
	}
	all.dialAt(sentinels, nil).expectReply(tooMany)
	all.dial(0).expect("CONFIG GET maxclients => *2 $10 maxclients $1 8")
	all.dial(0).expect("PING => +PONG") // the peers have the other two
	all.dial(0).expectReply(tooMany)
	log.await(t, "limit of 77 open files")
}

// A refused TLS client hears the error, and one that never shakes hands holds nobody up.
func TestRefusalOverTLS(t *testing.T) {
	s := New(Config{TLS: true, Warn: t.Logf,
		readFiles: func() sys.Files { return sys.Files{Operators: 1} }})
	t.Cleanup(s.Close)
	all := &trio{t: t, servers: []*Server{s}}
	address := all.listen(0, overTLS(t))
	silent := all.dialAt(address, nil)
	all.dialAt(address, clientTLS).expectReply(tooMany, "closed")
	silent.Close()
	all.await(func() bool { return s.door.handshakes.Load() == 0 })
	s.door.handshakes.Store(2)
	all.dialAt(address, clientTLS).expectReply("closed")
}

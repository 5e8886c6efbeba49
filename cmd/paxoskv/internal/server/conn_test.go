package server

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// Any replica takes any command, and sees what was answered elsewhere.
func TestAnyReplica(t *testing.T) {
	all := start(t, nil)
	for i := range 30 {
		if got := all.dial(i % 3).do("INCR n"); got != fmt.Sprintf(":%d", i+1) {
			t.Fatalf("the %d. INCR returned %s", i+1, got)
		}
		if got := all.dial((i + 1) % 3).do("GET n"); !strings.HasSuffix(got, fmt.Sprint(" ", i+1)) {
			t.Fatalf("a read on another replica returned %s after %d", got, i+1)
		}
	}
}

// Replies come in the order of the commands, whoever answers them.
func TestBurst(t *testing.T) {
	c := start(t, nil).dial(0)
	fmt.Fprint(c, "SET a 1\r\nGET a\r\nPING\r\nINCR a\r\nNOSUCH\r\nSELECT 3\r\nGET a\r\nECHO x\r\nSET a 7\r\n"+
		"CLIENT REPLY SKIP\r\nGET a\r\nGET a\r\nSELECT 0\r\nGET a\r\n")
	const unknown = "-ERR unknown command 'NOSUCH', with args beginning with: "
	c.expectReply("+OK", "$1 1", "+PONG", ":2", unknown,
		"+OK", "$-1", "$1 x", "+OK", "$1 7", "+OK", "$1 2")
}

// The replicated clock decides whether a key is still there, also if nobody writes.
func TestExpiry(t *testing.T) {
	t.Parallel()
	all := start(t, nil)
	c := all.dial(0)
	c.expect("SET a 1 PX 1000 => +OK")
	all.await(func() bool { return c.do("GET a") == "$-1" })
}

func TestConnection(t *testing.T) {
	all := start(t, nil)
	c := all.dial(0)
	id := c.id()
	c.expect(`
		AUTH x => -ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?
		HELLO 4 => -NOPROTO unsupported protocol version
		HELLO 3 SETNAME me => %7 $6 server $5 redis $7 version $6 7.0.15 $5 proto :3 $2 id :` +
		id + ` $4 mode $10 standalone $4 role $6 master $7 modules *0
		GET a => _
		CLIENT GETNAME => $2 me
		CLIENT SETNAME "a b" => -ERR Client names cannot contain spaces, newlines or special characters.
		CLIENT FOO => -ERR unknown subcommand 'FOO'. Try CLIENT HELP.
		WAIT 1 0 => :1
		TIME => *2 $10…
		ROLE => *3 $6 master :0 *0
		CLUSTER INFO => -ERR This instance has cluster support disabled
		DEBUG SLEEP 1 => -ERR DEBUG…
		CONFIG GET maxm*y => %2 $9 maxmemory $1 0 $16 maxmemory-policy $10 noeviction
		CONFIG SET maxmemory 1 => -ERR CONFIG SET needs the store's level 2…
		COMMAND INFO get nosuch => *2 *10 $3 get :2 ~2 +readonly +fast :1 :1 :1 *0 *0 *0 *0 _
		COMMAND GETKEYS MSET a 1 b 2 => *2 $1 a $1 b
		COMMAND GETKEYS EVAL return 0 => *0
		COMMAND GETKEYS DBSIZE => -ERR The command has no key arguments
		SELECT 5 => +OK
		RESET => +RESET
		GET a => $-1
		CLIENT GETNAME => $-1
	`)
	if got := c.do("INFO"); !strings.Contains(got, " role:master ") ||
		!strings.Contains(got, " loading:0 ") {
		t.Errorf("INFO returned %s", got)
	}
	want := "id=" + id + " addr=" + c.LocalAddr().String()
	if got := c.do("CLIENT LIST"); !strings.Contains(got, want) {
		t.Errorf("CLIENT LIST returned %s", got)
	}
	other := all.dial(0)
	other.expect("PING => +PONG\nCLIENT KILL ID " + id + " => :1")
	c.expectReply("closed")
	other.expect("QUIT => +OK")
	other.expectReply("closed")
}

func TestPassword(t *testing.T) {
	all := start(t, func(c *Config) { c.Password = "secret" })
	c := all.dial(0)
	c.expect(`
		GET a => -NOAUTH Authentication required.
		NOSUCH => -NOAUTH Authentication required.
		HELLO 3 => -NOAUTH HELLO must be called…
		AUTH wrong => -WRONGPASS invalid username-password pair or user is disabled.
		AUTH other secret => -WRONGPASS invalid username-password pair or user is disabled.
		AUTH secret => +OK
		GET a => $-1
		RESET => +RESET
		GET a => -NOAUTH Authentication required.
		HELLO 2 AUTH default secret => *14…
		GET a => $-1
	`)
	// Unauthenticated clients cannot make the server allocate much.
	c = all.dial(0)
	if got := c.do("*1\r\n$20000"); got != "-ERR Protocol error: unauthenticated bulk length" {
		t.Errorf("a large argument without password: %s", got)
	}
}

// A page that a browser shows cannot attack a server on the reader's machine.
func TestBrowser(t *testing.T) {
	all := start(t, nil)
	// A page may choose the method if its name leads to this machine by now.
	for _, method := range []string{"POST", "SET", "SUBSCRIBE"} {
		c := all.dial(0)
		c.send(method + " /a HTTP/1.1\r\nHost: localhost\r\n\r\nRESET\r\nSET a 1")
		for c.reply() != "closed" {
		}
	}
	all.dial(0).expect("EXISTS a /a => :0")
}

func TestPause(t *testing.T) {
	all := start(t, nil)
	c, other := all.dial(0), all.dial(0)
	c.expect("SET a 1 => +OK\nCLIENT PAUSE 600000 WRITE => +OK\nGET a => $1 1")
	other.send("SET a 2")
	time.Sleep(20 * time.Millisecond)
	c.expect("GET a => $1 1\nCLIENT UNPAUSE => +OK")
	other.expectReply("+OK")
}

func TestPauseSparesScriptsWithoutWrites(t *testing.T) {
	all := startRising(t, 0, nil)
	c := all.dial(0)
	const script = `"#!lua flags=no-writes\nreturn 7"`
	hash := strings.TrimPrefix(c.do("SCRIPT LOAD "+script), "$40 ")
	c.expect("CLIENT PAUSE 600000 WRITE => +OK\nEVAL " + script + " 0 => :7\nMULTI => +OK\n" +
		"EVALSHA " + hash + " 0 => +QUEUED\nEXEC => *1 :7")
	for _, line := range []string{"EVAL return 0", "EVALSHA unknown 0", "SET a 1"} {
		r := store.Request{Commands: [][][]byte{bytes.Fields([]byte("EVALSHA " + hash + " 0")),
			bytes.Fields([]byte(line))}}
		if !all.servers[0].pausesWrites(&r) {
			t.Errorf("%s does not wait", line)
		}
	}
}

// A request that takes long is no reason to believe that the quorum is lost.
func TestLongRequest(t *testing.T) {
	all := start(t, nil)
	c, resume := all.dial(0), all.stall(0)
	c.send("SET a 1")
	q := &all.servers[0].quorum
	q.answered.Add(1) // a probe forgets how long it has waited before the stall
	q.timeout.Store(int64(probeTimeout))
	time.Sleep(probeInterval + 2*probeTimeout)
	if err := q.lost(); err != nil {
		t.Errorf("the quorum is lost: %v", err)
	}
	all.setProbeTimeout(testTimeout)
	resume()
	c.expectReply("+OK")
}

// Without a quorum clients are told so, and what they were told is true.
func TestQuorum(t *testing.T) {
	t.Parallel()
	all := start(t, nil)
	c := all.dial(0)
	c.expect("SET a 1 => +OK")
	all.stop(1)
	c.expect("SET a 2 => +OK")
	all.stop(2)
	all.await(func() bool { return all.servers[0].quorum.lost() != nil })
	c.expect(`
		SET a 3 => -CLUSTERDOWN…
		GET a => -CLUSTERDOWN…
		MULTI => +OK
		SET a 3 => +QUEUED
		EXEC => -CLUSTERDOWN…
		PING => +PONG
		READONLY => +OK
		GET a => $1 2
		SET a 3 => -CLUSTERDOWN…
	`)
}

// SCRIPT EXISTS is a read, alone and in a transaction. The other subcommands reach all replicas.
func TestScriptExistsSkipsTheLog(t *testing.T) {
	t.Parallel()
	all := startRising(t, 0, nil)
	const hash = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"
	c, other := all.dial(0), all.dial(1)
	other.expect(`SCRIPT LOAD "return 1" => $40 ` + hash)
	all.await(func() bool { // again after a control message
		before := all.applied.Load()
		c.expect("SCRIPT EXISTS " + hash + " none => *2 :1 :0 \n MULTI => +OK \n" +
			"script exists " + hash + " => +QUEUED \n EXEC => *1 *1 :1")
		return all.applied.Load() == before
	})
	other.expect("SCRIPT FLUSH => +OK")
	c.expect("SCRIPT EXISTS " + hash + " => *1 :0")
}

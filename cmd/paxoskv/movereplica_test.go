package main

import (
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"

	"wirepaxos/internal/redistest"
	"wirepaxos/internal/tier"
)

const switchOver = "switch the clients over"

var quickHeartbeats = []string{"--repl-ping-replica-period", "1"}

// startReplica starts a Redis that replicates the server at an address, and waits until it does.
func startReplica(t *testing.T, primary string, flags ...string) *redistest.Server {
	t.Helper()
	host, port, _ := strings.Cut(primary, ":")
	replica := redistest.Start(t, append(flags, "--replicaof", host, port)...)
	awaitLink(t, replica, "up")
	return replica
}

func awaitLink(t *testing.T, replica *redistest.Server, status string) {
	t.Helper()
	await(t, "the replica's link is "+status, func() bool {
		return strings.Contains(replica.Must("INFO replication").(string), "link_status:"+status)
	})
}

// endsWithoutSwitch ends an import, and checks its outcome and that it advises no switch.
func (m *moving) endsWithoutSwitch(success bool, want ...string) {
	m.t.Helper()
	m.signal(os.Interrupt)
	err := m.Wait()
	out := m.Stdout.String() + m.Said()
	if (err == nil) != success || !hasAll(out, want) || strings.Contains(out, switchOver) {
		m.t.Errorf("%v, want %q, got\n%s", err, want, out)
	}
}

// The import advises the switch only if it knows that the store has the master's writes.
func TestImportFromReplica(t *testing.T) {
	tier.System(t)
	t.Parallel()
	address, _ := startAlone(t)
	primary, store := redistest.Start(t, quickHeartbeats...), redistest.Dial(t, address)
	primary.Must("SET orders 100")
	replica := startReplica(t, primary.Address)
	from := "redis://" + replica.Address
	importing(t, from, address, "--once").succeeds("is a replica of "+primary.Address, "check that")

	m := importing(t, "unix://"+startReplica(t, replica.Address).Socket, address, "--flush")
	m.awaitInStep()
	primary.Must("INCR orders")
	m.signal(os.Interrupt)
	m.succeeds("is a replica of "+replica.Address, switchOver)
	store.Has(primary.Describe())

	m = importing(t, from, address, "--flush")
	m.awaitInStep()
	primary.Must("CONFIG SET requirepass new") // the replica's link stays
	m.signal(os.Interrupt)
	m.succeeds(switchOver)

	m = importing(t, from, address, "--flush")
	m.awaitInStep()
	m.endsWithoutSwitch(true, "set a key on the master", "its master cannot be asked", "check that")

	m = importing(t, from, address, "--flush")
	m.awaitInStep()
	primary.Must("CLIENT KILL TYPE replica", "INCR orders")
	if !m.Prints("and gets no writes") {
		t.Error("the import does not report the lost master")
	}
	m.endsWithoutSwitch(false, "may have lost its master", "the store has 1 key ")
}

// Another server at the master's address says nothing about the replica's stream.
func TestImportFromReplicaOfAnother(t *testing.T) {
	tier.System(t)
	t.Parallel()
	address, _ := startAlone(t)
	source, other := redistest.Start(t), redistest.Start(t)
	source.Must("SET a 1")
	m := importing(t, "redis://"+source.Address, address)
	m.awaitInStep()
	other.Must("ACL SETUSER default -psync -sync")
	source.Must("REPLICAOF " + strings.Replace(other.Address, ":", " ", 1))
	m.endsWithoutSwitch(false, "has another replication id")
}

// gated is a writer that blocks while its gate is locked.
type gated struct {
	io.Writer
	gate *sync.Mutex
}

func (g gated) Write(b []byte) (int, error) {
	g.gate.Lock()
	defer g.gate.Unlock()
	return g.Writer.Write(b)
}

// hanging returns the address of a proxy. Its first client gets nothing while gate is locked.
func hanging(t *testing.T, address string, gate *sync.Mutex) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for ; ; gate = new(sync.Mutex) {
			client, err := l.Accept()
			if err != nil {
				return
			}
			if server, err := net.Dial("tcp", address); err == nil {
				go relay(server, client, new(sync.Mutex))
				go relay(client, server, gate)
			}
		}
	}()
	return l.Addr().String()
}

func relay(to, from net.Conn, gate *sync.Mutex) {
	defer to.Close()
	_, _ = io.Copy(gated{to, gate}, from)
}

// A link that hangs still reads "up". The import waits for the master's writes, but not for ever.
func TestImportFromLaggingReplica(t *testing.T) {
	tier.System(t)
	t.Parallel()
	address, _ := startAlone(t)
	primary := redistest.Start(t, "--repl-timeout", "3600")
	primary.Must("SET orders 100")
	var gate sync.Mutex
	replica := startReplica(t, hanging(t, primary.Address, &gate), "--repl-timeout", "3600")
	hang := func() *moving {
		m := importing(t, "redis://"+replica.Address, address, "--flush")
		m.awaitInStep()
		gate.Lock()
		primary.Must("INCR orders")
		return m
	}
	m := hang()
	m.signal(os.Interrupt)
	m.Prints("taking the last writes")
	gate.Unlock()
	m.succeeds(switchOver)
	redistest.Dial(t, address).Has(primary.Describe())

	m = hang()
	defer gate.Unlock()
	m.endsWithoutSwitch(false, "behind its master", "perhaps not the last writes")
}

// A paused master answers nothing. Its heartbeats show whether the store has its last write.
func TestImportFromReplicaOfPausedPrimary(t *testing.T) {
	tier.System(t)
	t.Parallel()
	for _, link := range []string{"works", "recovers", "hangs"} {
		t.Run("the link "+link, func(t *testing.T) {
			t.Parallel()
			address, _ := startAlone(t)
			primary := redistest.Start(t, append(quickHeartbeats, "--repl-timeout", "3600")...)
			var gate sync.Mutex
			replica := startReplica(t, hanging(t, primary.Address, &gate), "--repl-timeout", "3600")
			m := importing(t, "redis://"+replica.Address, address)
			m.awaitInStep()
			if link != "works" {
				gate.Lock()
			}
			primary.Must("SET last write", "CLIENT PAUSE 3600000")
			if link == "hangs" {
				defer gate.Unlock()
				m.endsWithoutSwitch(false, "does not answer", "check that the store has the last")
				return
			}
			m.signal(os.Interrupt)
			if link == "recovers" {
				m.Prints("taking the last writes")
				gate.Unlock()
			}
			m.succeeds(switchOver)
			if got := redistest.Dial(t, address).Must("GET last"); got != "write" {
				t.Errorf("the store has %v", got)
			}
		})
	}
}

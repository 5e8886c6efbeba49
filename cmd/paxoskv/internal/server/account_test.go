package server

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/sys"
)

// Together these clients exceed the account many times. They wait, and none is closed.
func TestLongCommandsAndRepliesTakeTurns(t *testing.T) {
	all := startRising(t, 0, withLimits(t, "maxmemory-clients", "12mb"))
	value := strings.Repeat("x", 1e6)
	set := fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s", len(value), value)
	var running sync.WaitGroup
	for range 30 {
		c := all.dial(0)
		running.Go(func() { c.check("SET", c.do(set), "+OK") })
	}
	running.Wait()
	b := &all.servers[0].buffers
	all.await(func() bool { return b.input.Load() <= 30*defaultBuffer })
	if n := all.servers[0].stats.evicted[overTotal].Load(); n != 0 {
		t.Errorf("%d clients were closed", n)
	}

	var hog claim
	b.replies.force(&hog, 12<<20)
	reader := all.dial(0)
	reader.send("GET k")
	all.await(func() bool {
		b.replies.mu.Lock()
		defer b.replies.mu.Unlock()
		return len(b.replies.claims) == 2 && b.replies.claims[1].wanted > 1e6
	})
	all.dial(0).expect("GETRANGE k 0 2 => $3 xxx")
	b.replies.release(&hog)
	reader.expectReply("$1000000 xxx…")
}

func TestSubscriptionsOfAllReplicasHaveAShare(t *testing.T) {
	const maxMemory = 90 << 20
	all := startRising(t, 0, func(c *Config) { c.MaxMemory = maxMemory })
	name := func(i int) string { return fmt.Sprint(i, strings.Repeat("x", 60_000)) }
	clients, taken := []*client{all.dial(0), all.dial(1), all.dial(2)}, 0
	for ; taken < 1000 && clients[taken%3].do("SUBSCRIBE " + name(taken))[0] == '*'; taken++ {
	}
	share := store.MaxSubscriptionBytes(maxMemory)
	if bytes := taken * store.TopicBytes(60_000); bytes > share || bytes < share*9/10 {
		t.Errorf("%d subscriptions have %d bytes of %d", taken, bytes, share)
	}
	for _, s := range all.servers {
		all.await(func() bool { return s.buffers.replicated.Load() > int64(share)*9/10 })
	}
	all.dial(0).expect("SUBSCRIBE " + name(-1) + " => -OOM…\nSUBSCRIBE " + name(0) + " => *3…")
	clients[1].Close()
	all.await(func() bool { return clients[0].do("SUBSCRIBE " + name(-1))[0] == '*' })
}

func TestQuitUnsubscribesBeforeItsReply(t *testing.T) {
	all := startRising(t, 0, nil)
	publisher := all.dial(1)
	for range 50 {
		all.dial(0).expect("SUBSCRIBE news => *3…\nQUIT => +OK")
		publisher.expect("PUBLISH news x => :0")
	}
}

func TestAccountFollowsTheSpareMemory(t *testing.T) {
	var a account
	a.input.Store(300)
	for _, c := range []struct {
		spare   int64
		follows bool
		want    int64
	}{{5000, true, 1000}, {200, true, 500}, {-5000, true, 250}, {-5000, false, 1000}} {
		a.afford(c.spare)
		a.fit(1000, c.follows)
		if got := a.limit.Load(); got != c.want {
			t.Errorf("%+v: the limit is %d", c, got)
		}
	}
}

func TestDefaultMaxMemoryIsThatOfTheSmallestReplica(t *testing.T) {
	all := startRising(t, 0, func(c *Config) {
		c.MaxMemory = AutoMemory
		c.Sharers = int(c.Node) * 8
	})
	want := ProcessMemory() / 24 / 3 >> 20 << 20
	for i := range all.servers {
		c := all.dial(i)
		all.await(func() bool { return c.info()["maxmemory"] == want })
	}
	first := all.servers[0]
	all.stop(2)
	if err := first.postSizeOf(9, 1<<20); err != nil { // no member has that id
		t.Fatal(err)
	}
	all.await(func() bool { return len(first.postedSizes()) == 3 })
	if got := first.postedSizes()[3]; got != uint64(want) {
		t.Errorf("the member that is down counts with %d, want %d", got, want)
	}
}

func TestConnectionsFitTheMemory(t *testing.T) {
	s := New(Config{})
	s.buffers.processMemory.Store(256 << 20)
	files := sys.Files{Clients: 1 << 20}
	for at, want := range map[*endpoint]int{&s.endpoint: 1872, &s.sentinelPort: 936} {
		for s.admit(at, files) == "" {
		}
		if why := s.whyFull(at, files); at.admitted != want || !strings.Contains(why, "of memory") {
			t.Errorf("it has admitted %d, want %d: %s", at.admitted, want, why)
		}
		s.door.sockets = 0
	}
	s.setLimits([][2]string{{"maxclients", "10000"}})
	if got := s.maxClientsWith(&s.endpoint, files); got != 10_000 {
		t.Errorf("maxclients was set, and is %d", got)
	}
}

// shortGauge lacks the memory that the clients of a server hold as output.
type shortGauge struct{ of *atomic.Pointer[Server] }

func (shortGauge) Spare() <-chan int64 { return nil }
func (g shortGauge) Lacks(int) int64   { return g.of.Load().buffers.output.Load() }

func TestShortageClosesLargeClientsBelowTheLimit(t *testing.T) {
	var first atomic.Pointer[Server]
	all := start(t, func(c *Config) { c.Gauge = shortGauge{&first} })
	s, small := all.servers[0], all.dial(0)
	first.Store(s)
	small.expect("SETRANGE mb 1048575 x => :1048576")
	all.dialAt(all.listen(0, plain), nil).sendAll(gets(3))
	all.await(func() bool { return s.buffers.output.Load() > 1<<20 })
	s.relieve(1)
	if n := s.stats.evicted[overTotal].Load(); n != 1 {
		t.Errorf("%d clients were closed", n)
	}
	small.expect("PING => +PONG")
}

// The applier may be waiting for the memory of the very clients that wait for it.
func TestEvictedClientStopsWaitingForItsRead(t *testing.T) {
	all := start(t, nil)
	s, c := all.servers[0], all.dialAt(all.listen(0, plain), nil)
	c.expect("PING => +PONG")
	large := s.allClients()[0]
	s.replica.Peek(func() {
		c.sendAll(strings.Repeat("STRLEN a\r\n", 400))
		all.await(func() bool { return s.buffers.input.Load() > smallClient })
		large.evict(eviction{reason: overTotal})
		all.await(func() bool { return !slices.Contains(s.allClients(), large) })
	})
}

// Hundreds of clients may wait for one search. If each repeated it, they would keep their replies
// and the lock for seconds.
func TestWaitingClientDoesNotRepeatAFutileSearch(t *testing.T) {
	s := New(Config{})
	b := &s.buffers
	b.limit.Store(1600)
	b.input.Store(2000)
	b.changing.Lock()
	var waiting sync.WaitGroup
	waiting.Go(s.shed)
	for stacks := ""; !strings.Contains(stacks, "(*Server).shed("); runtime.Gosched() {
		all := make([]byte, 1<<20)
		stacks = string(all[:runtime.Stack(all, true)])
	}
	const found = 3000 // by the search that holds the lock
	b.futile.Store(found)
	b.changing.Unlock()
	waiting.Wait()
	if b.futile.Load() != found {
		t.Error("the client has searched again")
	}
}

func TestLongRequestOfEvictedClientIsNotSubmitted(t *testing.T) {
	all := start(t, nil)
	stop := make(chan struct{})
	close(stop)
	set := [][]byte{[]byte("SET"), []byte("long"), make([]byte, maxPooled)}
	_, err := all.servers[0].writeIn(&claim{stop: stop},
		&store.Request{Protocol: 2, Commands: [][][]byte{set}})
	if err != (errDown{errClosing}) {
		t.Errorf("got %v", err)
	}
	all.dial(0).expect("EXISTS long => :0")
}

package server

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/cluster"
)

// startAsking starts a trio whose replicas ask each other for the receivers of a message, and wait
// for each other as long as the test does.
func startAsking(t *testing.T) *trio {
	t.Helper()
	all := startRisingTo(t, feature.Subscribers-1, 0, nil)
	all.expectEachOther()
	return all
}

func (c *trio) expectEachOther() {
	f := cluster.New()
	for _, s := range c.servers {
		f.Nodes = append(f.Nodes, cluster.NewNode(s.Node, cluster.Replica|cluster.Client))
	}
	for i, s := range c.servers {
		c.setTimeout(i, testTimeout)
		s.announceLive()
		s.others.mu.Lock()
		s.expectOthers(f)
		s.others.mu.Unlock()
	}
}

func (c *trio) setTimeout(i int, d time.Duration) {
	o := &c.servers[i].others
	o.mu.Lock()
	defer o.mu.Unlock()
	o.timeout = d
}

// awaited returns the nodes that a server waits for.
func (c *trio) awaited(i int) string {
	o := &c.servers[i].others
	o.mu.Lock()
	defer o.mu.Unlock()
	return fmt.Sprint(slices.Sorted(maps.Keys(o.live)))
}

// subscriber returns a new client that has run a command to subscribe.
func (c *trio) subscriber(i int, line string) *client {
	c.t.Helper()
	s := c.dial(i)
	s.expect(line + " => *3…")
	return s
}

// stall keeps a replica from applying the log, until the result is called.
func (c *trio) stall(i int) (resume func()) {
	stalled, over := make(chan struct{}), make(chan struct{})
	go c.servers[i].replica.Peek(func() {
		close(stalled)
		<-over
	})
	<-stalled
	resume = sync.OnceFunc(func() { close(over) })
	c.t.Cleanup(resume)
	return resume
}

func TestSubscribersOfAllReplicas(t *testing.T) {
	all := startAsking(t)
	for i := range 3 {
		all.subscriber(i, "SUBSCRIBE news")
	}
	all.subscriber(1, "SUBSCRIBE sport")
	all.subscriber(1, "PSUBSCRIBE n*")
	all.subscriber(2, "PSUBSCRIBE n*")
	all.subscriber(2, "PSUBSCRIBE x*")
	all.subscriber(2, "SSUBSCRIBE shard")
	all.expectSubscribers(":0")
	all.level.Store(feature.Subscribers)
	all.dial(0).expect("PUBLISH news hi => :5")
	all.awaitRegistered()
	all.expectSubscribers(":5")
}

func (c *trio) expectSubscribers(inScript string) {
	for i := range 3 {
		c.dial(i).expect(`
			PUBLISH news hi => :5
			publish sport hi => :1
			PUBLISH other hi => :0
			SPUBLISH shard hi => :1
			PUBLISH news => -ERR wrong number of arguments for 'publish' command
			PUBSUB CHANNELS => *2 $4 news $5 sport
			PUBSUB CHANNELS s* => *1 $5 sport
			PUBSUB CHANNELS "" => *0
			PUBSUB CHANNELS a b => -ERR unknown subcommand or wrong number of arguments for 'CHANNELS'. Try PUBSUB HELP.
			PUBSUB NUMSUB sport x news => *6 $5 sport :1 $1 x :0 $4 news :3
			PUBSUB NUMSUB => *0
			PUBSUB NUMPAT => :2
			PUBSUB SHARDCHANNELS => *1 $5 shard
			PUBSUB SHARDNUMSUB shard => *2 $5 shard :1
			MULTI => +OK
			PUBLISH sport hi => +QUEUED
			EVAL "return redis.call('publish', 'news', 'hi')" 0 => +QUEUED
			PUBSUB NUMPAT => +QUEUED
			MGET a b => +QUEUED
			PUBLISH news hi => +QUEUED
			EXEC => *5 :1 ` + inScript + ` :2 *2 $-1 $-1 :5
			WATCH a => +OK
			SET a 1 => +OK
			DEL a => :1
			MULTI => +OK
			PUBLISH news hi => +QUEUED
			EXEC => *-1
		`)
	}
}

// A burst of PUBLISH takes one query, and each reply has its own count.
func TestPipelinedPublish(t *testing.T) {
	all := startAsking(t)
	all.subscriber(1, "SUBSCRIBE a")
	all.subscriber(2, "PSUBSCRIBE [ab]")
	const rounds = 1000
	c, before := all.dial(0), all.applied.Load()
	fmt.Fprint(c, strings.Repeat("PUBLISH a x\r\nINCR n\r\nPUBLISH b x\r\nPUBLISH c x\r\n", rounds))
	for i := range rounds {
		got := fmt.Sprint(c.reply(), c.reply(), c.reply(), c.reply())
		if want := fmt.Sprintf(":2:%d:1:0", i+1); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	if entries := all.applied.Load() - before; entries > rounds/2 {
		t.Errorf("%d commands took %d entries of the log", 4*rounds, entries)
	}
}

// A replica that does not answer is waited for once. It counts again when it is back.
func TestSilentReplica(t *testing.T) {
	all := startAsking(t)
	all.subscriber(0, "SUBSCRIBE news")
	all.subscriber(2, "SUBSCRIBE news")
	c := all.dial(0)
	c.expect("PUBLISH news hi => :2")
	resume := all.stall(2)
	all.setTimeout(0, 50*time.Millisecond)
	all.await(func() bool { // its livenessQuery may be in flight
		c.expect("PUBLISH news hi => :1")
		return !strings.Contains(all.awaited(0), "3")
	})
	all.setTimeout(0, 2*testTimeout) // the client would give up before
	c.expect("PUBLISH news hi => :1\nPUBSUB NUMSUB news => *2 $4 news :1")
	resume()
	all.await(func() bool { return all.awaited(0) == "[2 3]" })
	c.expect("PUBLISH news hi => :2")
}

// A replica without subscribers says so, and PUBLISH counts its first one.
func TestQuietReplica(t *testing.T) {
	all := startAsking(t)
	c, o := all.dial(0), &all.servers[0].others
	for range 3 {
		all.await(func() bool {
			c.expect("PUBLISH news hi => :0")
			o.mu.Lock()
			defer o.mu.Unlock()
			return o.quiet[3]
		})
		s := all.subscriber(2, "SUBSCRIBE news")
		c.expect("PUBLISH news hi => :1")
		s.Close()
		all.await(all.servers[2].hub.isEmpty)
	}
}

// Only PUBLISH skips a replica without subscribers. A report of no subscribers that predates its
// livenessQuery is ignored, however late it arrives.
func TestOvertakenQuiet(t *testing.T) {
	s := New(Config{Node: 1})
	s.others.live[2] = 0
	receivers, _ := s.newQuery([]byte(receiversQuery))
	list, _ := s.newQuery([]byte("client"), []byte("list"))
	for _, step := range []struct {
		note  string
		quiet bool
	}{{"answer 2 0 5 0", true}, {"ask 2 7 roll", false}, {"answer 2 0 6 0", false},
		{"answer 2 0 8 0", true}, {"answer 2 3 9 0", false}} {
		s.noted(bytes.Fields([]byte(step.note)), nil)
		if (s.others.missing(receivers) == nil) != step.quiet || s.others.missing(list) == nil {
			t.Errorf("after %s it is quiet: %v", step.note, !step.quiet)
		}
	}
}

// A quiet replica does not answer a PUBLISH, unless it has announced a subscriber in between. The
// asker waits exactly if it answers.
func TestQuietReplicaIsExcused(t *testing.T) {
	for _, when := range []string{"never", "before the query", "after the query"} {
		asker, quiet := New(Config{Node: 1}), New(Config{Node: 2})
		quiet.quorum.find()
		apply := func(note [][]byte) {
			asker.noted(note[1:], nil)
			quiet.noted(note[1:], nil)
		}
		announceIf := func(now bool) {
			if now {
				_, note := quiet.newQuery([]byte(livenessQuery))
				apply(note)
			}
		}
		announceIf(true)
		apply(append(store.Note([]byte(noteAnswer), decimal(quiet.Node)), quiet.sayQuiet()...))
		q, note := asker.newQuery([]byte(receiversQuery))
		announceIf(when == "before the query")
		apply(note)
		announceIf(when == "after the query")
		answers, waits := len(quiet.others.asked) > 0, asker.others.missing(q) != nil
		if answers != (when == "before the query") || waits != answers {
			t.Errorf("subscribed %s: it answers: %v; the asker waits: %v", when, answers, waits)
		}
	}
}

// A late answer does not mark its replica as live. A livenessQuery does.
func TestLateAnswer(t *testing.T) {
	s := New(Config{Node: 1})
	all := trio{servers: []*Server{s}}
	q, _ := s.newQuery([]byte(livenessQuery))
	s.others.forget(q)
	s.takeAnswer(2, q.number-uint64(answerTimeout), nil)
	if all.awaited(0) != "[]" || len(s.others.reannounce) != 1 {
		t.Errorf("after a late answer it waits for %s, with %d doubts", all.awaited(0),
			len(s.others.reannounce))
	}
	s.takeQuery(3, 1, [][]byte{[]byte(livenessQuery)}, nil)
	if all.awaited(0) != "[3]" {
		t.Errorf("after a roll call it waits for %s", all.awaited(0))
	}
}

// A replica that finds its quorum again has told the others before it confirms a subscription.
func TestRollCall(t *testing.T) {
	all := startAsking(t)
	back, o := all.servers[2], &all.servers[0].others
	all.dial(0).expect("PUBSUB NUMPAT => :0") // all earlier answers have come
	o.mu.Lock()
	o.giveUpOn(3)
	o.mu.Unlock()
	back.quorum.find()
	all.subscriber(2, "SUBSCRIBE news")
	all.dial(0).expect("PUBLISH news hi => :1")
}

// A replica that is catching up ignores old queries.
func TestOldQuestions(t *testing.T) {
	s := New(Config{Node: 1})
	s.noted(store.Note([]byte(noteAsk), decimal(2), decimal(1), []byte("client"), []byte("kill"),
		[]byte("type"), []byte("normal"))[1:], nil)
	if len(s.others.asked) != 0 {
		t.Error("it takes a question before it has a quorum")
	}
}

func TestWithoutQuorumAnswersAreLocal(t *testing.T) {
	t.Parallel()
	all := startAsking(t)
	all.subscriber(0, "SUBSCRIBE here")
	all.subscriber(1, "SUBSCRIBE there")
	all.stop(1)
	all.stop(2)
	all.dial(0).expect("PUBSUB CHANNELS => *1 $4 here")
}

func TestClientsOfAllReplicas(t *testing.T) {
	all := startAsking(t)
	c, waits, idle, listens := all.dial(0), all.dial(1), all.dial(2), all.dial(2)
	ids := []string{c.id(), waits.id(), idle.id(), listens.id()}
	listens.expect("SUBSCRIBE news => *3…")
	list := c.do("CLIENT LIST")
	for i, node := range []int{1, 2, 3, 3} {
		_, line, _ := strings.Cut(list, "id="+ids[i]+" ")
		line, _, _ = strings.Cut(line, "\n")
		if !strings.HasSuffix(line, fmt.Sprint(" replica=", node)) {
			t.Errorf("client %s is not on replica %d: %s", ids[i], node, list)
		}
	}
	for filter, want := range map[string]int{"": 4, "TYPE pubsub": 1, "ID 0": 0,
		"ID " + ids[0] + " " + ids[1]: 2} {
		if got := c.do("CLIENT LIST " + filter); strings.Count(got, "\n") != want {
			t.Errorf("CLIENT LIST %s: %s", filter, got)
		}
	}
	waits.send("BLPOP q 0")
	all.awaitBlocked(1, 1)
	c.expect("CLIENT UNBLOCK " + ids[2] + " => :0\nCLIENT UNBLOCK " + ids[1] + " ERROR => :1")
	waits.expectReply("-UNBLOCKED…")
	c.expect(`
		CLIENT KILL ID ` + ids[1] + ` => :1
		CLIENT KILL TYPE pubsub => :1
		CLIENT KILL ` + idle.LocalAddr().String() + ` => +OK
		CLIENT KILL 127.0.0.1:1 => -ERR No such client
		CLIENT KILL ID ` + ids[0] + ` => :0
		CLIENT KILL ` + c.LocalAddr().String() + ` => +OK
	`)
	for _, killed := range []*client{c, waits, idle, listens} {
		killed.expectReply("closed")
	}
}

func TestPauseOfAllReplicas(t *testing.T) {
	all := startAsking(t)
	c := all.dial(0)
	for _, step := range []struct {
		line   string
		paused bool
	}{{"CLIENT PAUSE 600000", true}, {"CLIENT UNPAUSE", false}} {
		c.expect(step.line + " => +OK")
		for _, s := range all.servers {
			if paused := s.pause.Load() != nil; paused != step.paused {
				t.Errorf("after %s replica %d is paused: %v", step.line, s.Node, paused)
			}
		}
	}
}

// An id is not given twice, by two replicas or by one that has started again.
func TestClientIDs(t *testing.T) {
	seen := map[uint64]bool{}
	for range 2 {
		for node := range uint16(3) {
			c := &conn{server: New(Config{Node: node + 1}), endpoint: new(endpoint)}
			c.clients.add(c)
			if seen[c.id] || c.id >= 1<<53 {
				t.Errorf("replica %d gives id %d after %v", node+1, c.id, seen)
			}
			seen[c.id] = true
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// Until the level has risen, answers cover one replica. The first one after that covers all.
func TestAnswersByLevel(t *testing.T) {
	for _, test := range [][3]string{{"PUBLISH news hi", ":0", ":1"},
		{"PUBSUB CHANNELS", "*0", "*1 $4 news"}} {
		all := start(t, nil)
		all.expectEachOther()
		all.subscriber(1, "SUBSCRIBE news")
		c := all.dial(0)
		c.expect(test[0] + " => " + test[1] + "\nPING => +PONG")
		for i := range 3 {
			all.dial(i).expect("GET a => $-1") // each has applied all
		}
		all.rise.Store(0)
		c.expect(test[0] + " => " + test[2])
	}
}

// What a client publishes on the channel of the replicas' addresses is a message as any other.
func TestClientsCannotSayHello(t *testing.T) {
	for _, all := range []*trio{start(t, nil), startAsking(t)} {
		all.dial(0).expect(`
			PUBLISH ` + noteHello + ` "8 127.0.0.1:1" => :0
			EVAL "return redis.call('publish', ARGV[1], ARGV[2])" 0 ` + noteHello + ` "9 127.0.0.1:1" => :0
			paxoskv:note ask 9 1 roll => -ERR unknown command…
		`)
		if known := all.servers[0].sentinel.Addresses(); slices.Contains(known, "127.0.0.1:1") {
			t.Errorf("the replicas are %v", known)
		}
	}
}

package server

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos/cluster"
)

// Servers exchange control messages, called notes, through the log: broadcast sends them and noted
// receives them. Clients cannot send notes. They announce addresses and query the peers' clients:
//
//	__paxoskv__:hello TEXT                  see sentinel.Hellos
//	ask NODE NUMBER WORD...                 a query
//	answer NODE (ASKER NUMBER N ITEM*N)...  answers to a batch of queries
//
// The asker waits for the replicas that it considers live. A replica that times out is considered
// dead until it answers in time or sends a livenessQuery.
//
// An answer to asker 0 means that its replica is quiet: it has no subscribers as of NUMBER. PUBLISH
// does not wait for a quiet replica, which sends a livenessQuery before it confirms a subscription.
// Such a replica need not answer either: see excuseQuiet.
const (
	noteAsk    = "ask"
	noteAnswer = "answer"
	// Addresses travel as a PUBLISH, not a store.Note, since feature level 0 has no notes.
	noteHello = "__paxoskv__:hello"
)

// answerTimeout is the minimum timeout for the answers to a query.
const answerTimeout = time.Second

// others is the state of the queries to and from other replicas.
type others struct {
	enabled    atomic.Bool   // the cluster's feature level supports control messages
	asked      chan request  // unanswered queries from peers
	reannounce chan struct{} // a peer has started or has answered late; see watchClock too

	mu          sync.Mutex
	timeout     time.Duration
	live        map[uint16]uint64 // by node: the query number at which it was last seen
	open        map[uint64]*query // by number
	last        uint64            // the latest number
	quiet       map[uint16]bool   // by node: it has no subscriber
	announcedAt map[uint16]uint64 // by node: the number of its last livenessQuery

	announcing  sync.Mutex
	announcedIn *quorumContext // the quorum in which announceLive last ran
}

// query is an outstanding query from this replica.
type query struct {
	number    uint64 // when it was asked, in nanoseconds since 1970
	receivers bool   // it is a receiversQuery
	answers   map[uint16][]string
	changed   chan struct{} // signalled when an answer arrives or a peer times out
	excuses   []excuse
}

// excuse frees a quiet replica from answering a receiversQuery, unless it has sent a livenessQuery
// after the one with the number announcedAt.
type excuse struct {
	node        uint16
	announcedAt uint64
}

// initNotes sets up the handling of control messages, before the replica opens.
func (s *Server) initNotes() {
	o := &s.others
	o.asked, o.reannounce = make(chan request, maxQueries), make(chan struct{}, 1)
	o.timeout, o.live, o.open = answerTimeout, map[uint16]uint64{}, map[uint64]*query{}
	o.quiet, o.announcedAt = map[uint16]bool{}, map[uint16]uint64{}
	s.Store.Noted = s.noted
}

// expectOthers marks the replicas of a cluster file as live, before the replica opens.
func (s *Server) expectOthers(f *cluster.File) {
	for _, n := range f.Learners() {
		if n.Roles.Has(cluster.Client) && n.ID != s.Node {
			s.others.live[n.ID] = 0
		}
	}
}

// nextNumber returns a strictly increasing timestamp. The caller holds others.mu.
func (s *Server) nextNumber() uint64 {
	s.others.last = max(s.others.last+1, uint64(s.steadyTime(time.Now())))
	return s.others.last
}

// newQuery registers a query and returns its control message. The caller must call forget.
func (s *Server) newQuery(words ...[]byte) (q *query, note [][]byte) {
	s.others.mu.Lock()
	defer s.others.mu.Unlock()
	q = &query{number: s.nextNumber(), receivers: string(words[0]) == receiversQuery,
		answers: map[uint16][]string{}, changed: make(chan struct{}, 1)}
	s.others.open[q.number] = q
	if string(words[0]) == livenessQuery {
		s.clock.asked = q.number
	}
	note = append(store.Note([]byte(noteAsk), decimal(s.Node), decimal(q.number)), words...)
	if q.receivers {
		note = s.others.excuseQuiet(q, note)
	}
	return q, note
}

// excuseQuiet appends an excuse for each quiet replica to a query's note, as NODE NUMBER. An answer
// would be a log entry that nobody waits for. The caller holds mu.
func (o *others) excuseQuiet(q *query, note [][]byte) [][]byte {
	for node := range o.live {
		if o.quiet[node] {
			q.excuses = append(q.excuses, excuse{node, o.announcedAt[node]})
			note = append(note, decimal(node), decimal(o.announcedAt[node]))
		}
	}
	return note
}

// isExcused reports whether the words of excuseQuiet have a valid excuse for this replica.
func (s *Server) isExcused(words [][]byte) bool {
	s.others.mu.Lock()
	defer s.others.mu.Unlock()
	for ; len(words) >= 2; words = words[2:] {
		if number(words[0]) == uint64(s.Node) {
			return number(words[1]) == s.clock.asked
		}
	}
	return false
}

func (o *others) forget(q *query) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.open, q.number)
}

func decimal[T uint16 | uint64 | int](n T) []byte { return strconv.AppendUint(nil, uint64(n), 10) }

// number reads what decimal wrote.
func number(b []byte) uint64 {
	n, _ := strconv.ParseUint(string(b), 10, 64)
	return n
}

// broadcast submits control messages to the log, and reports whether they were applied.
func (s *Server) broadcast(notes ...[][]byte) bool {
	quorum := s.quorum.state.Load()
	s.others.mu.Lock()
	ctx, cancel := context.WithTimeout(quorum, s.quorum.atLeast(s.others.timeout))
	s.others.mu.Unlock()
	defer cancel()
	if ctx.Err() != nil || s.disks.stopped.Load() {
		return false
	}
	r := store.Request{Protocol: 2, Commands: notes}
	_, err := s.replica.Submit(ctx, r.Append(nil))
	return err == nil
}

// ask queries the other replicas and returns their answers. It returns nil without a quorum, or if
// the feature level does not support control messages.
func (s *Server) ask(words ...[]byte) [][]string {
	q, note := s.newQuery(words...)
	defer s.others.forget(q)
	if !s.broadcast(note) || !s.others.enabled.Load() {
		return nil
	}
	return s.awaitAnswers(q)
}

// awaitAnswers waits for the answers to a committed query.
func (s *Server) awaitAnswers(q *query) (answers [][]string) {
	o := &s.others
	o.mu.Lock()
	defer o.mu.Unlock()
	ctx, cancel := context.WithTimeout(s.ended, s.quorum.atLeast(o.timeout))
	defer cancel()
	for len(o.missing(q)) > 0 && ctx.Err() == nil {
		o.mu.Unlock()
		select {
		case <-q.changed:
		case <-ctx.Done():
		}
		o.mu.Lock()
	}
	for _, node := range o.missing(q) {
		if o.live[node] < q.number {
			o.giveUpOn(node)
		}
	}
	for _, items := range q.answers {
		answers = append(answers, items)
	}
	return answers
}

// missing returns the live replicas that have not answered. The caller holds mu.
func (o *others) missing(q *query) (nodes []uint16) {
	for node := range o.live {
		if _, ok := q.answers[node]; !ok && !(q.receivers && o.quiet[node]) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// giveUpOn marks a replica as dead, so that no query waits for it. The caller holds mu.
func (o *others) giveUpOn(node uint16) {
	delete(o.live, node)
	for _, q := range o.open {
		wait.Wake(q.changed)
	}
}

// noted handles a control message from any replica. It runs under the store's lock.
func (s *Server) noted(words [][]byte, receivers []int) {
	if len(words) == 2 && string(words[0]) == noteHello {
		if s.sentinel.Hear(string(words[1])) {
			wait.Wake(s.others.reannounce)
		}
		return
	}
	s.others.enabled.Store(true)
	if len(words) < 3 {
		return
	}
	node := uint16(number(words[1]))
	if node == s.Node {
		s.countOwn(number(words[2]), receivers)
		s.noteBound(number(words[2]))
		return
	}
	switch string(words[0]) {
	case noteAsk:
		s.takeQuery(node, number(words[2]), words[3:], receivers)
	case noteAnswer:
		quietAt := uint64(0)
		for rest := words[2:]; len(rest) >= 3 && number(rest[2]) <= uint64(len(rest)-3); {
			items := rest[3:][:number(rest[2])]
			switch uint16(number(rest[0])) {
			case 0:
				quietAt = number(rest[1])
			case s.Node:
				s.takeAnswer(node, number(rest[1]), items)
			}
			rest = rest[3+len(items):]
		}
		s.others.mu.Lock()
		s.others.quiet[node] = quietAt > s.others.announcedAt[node]
		s.others.mu.Unlock()
	}
}

func (s *Server) takeAnswer(node uint16, number uint64, items [][]byte) {
	o := &s.others
	o.mu.Lock()
	defer o.mu.Unlock()
	now, q := s.nextNumber(), o.open[number]
	if number == s.clock.asked && len(items) > 0 {
		showed, _ := strconv.ParseInt(string(items[0]), 10, 64)
		s.clock.hear(node, time.Duration(showed), time.Duration(now))
	}
	if q != nil {
		texts := make([]string, len(items))
		for i, item := range items {
			texts[i] = string(item)
		}
		q.answers[node] = texts
		wait.Wake(q.changed)
	}
	if q != nil || now-number < uint64(s.quorum.atLeast(o.timeout)) {
		o.live[node] = max(o.live[node], number)
	} else if _, ok := o.live[node]; !ok {
		wait.Wake(o.reannounce)
	}
}

// livenessQuery announces that its sender is live. An answer has the Unix nanoseconds by its
// machine's clock.
const livenessQuery = "roll"

// announceLive sends a livenessQuery, once after each time that this replica has regained its
// quorum or reported no subscribers. From then on the peers count its subscribers.
func (s *Server) announceLive() {
	o := &s.others
	o.announcing.Lock()
	defer o.announcing.Unlock()
	if now := s.quorum.state.Load(); s.replica != nil && now != o.announcedIn && now.Err() == nil {
		q, note := s.newQuery([]byte(livenessQuery))
		s.broadcast(note)
		o.forget(q) // timely answers still mark their senders as live
		o.announcedIn = now
		wait.Wake(s.clock.heard) // a single replica gets no answer
	}
}

// helloInterval is how often a replica repeats its addresses, in case another one has missed them.
const helloInterval = time.Minute

// announce broadcasts this replica's addresses and liveness whenever it or a peer rejoins, until
// the server stops. The first broadcast also requests the peers' addresses.
func (s *Server) announce() {
	for first := true; s.ended.Err() == nil; {
		now, hellos := s.quorum.state.Load(), [][][]byte(nil)
		for _, text := range s.sentinel.Hellos(first) {
			hellos = append(hellos, [][]byte{[]byte("publish"), []byte(noteHello), []byte(text)})
		}
		if !s.broadcast(hellos...) {
			s.awaitQuorum()
			continue
		}
		first = false
		s.announceLive()
		select {
		case <-s.others.reannounce:
			s.others.announcing.Lock()
			s.others.announcedIn = nil
			s.others.announcing.Unlock()
		case <-time.After(helloInterval):
		case <-now.Done():
		case <-s.ended.Done():
		}
	}
}

// localHandler runs a cluster-wide command on this replica's clients and returns its share of the
// reply. asker is nil on remote replicas; the originating replica has validated the arguments.
type localHandler func(s *Server, asker *conn, args [][]byte) ([]string, error)

// localHandlers lists the cluster-wide commands, with those of censusHandlers. The query sent to
// peers is the command itself.
var localHandlers = map[string]localHandler{
	"client|list": listHere, "client|kill": killHere, "client|unblock": unblockHere,
	"client|pause": pauseHere, "client|unpause": unpauseHere,
}

// clusterWide returns the table row for a command in localHandlers. write merges the replicas'
// answers into one reply.
func clusterWide(name string, arity int,
	write func(out *store.Replies, args [][]byte, answers [][]string)) command {
	return row(name, arity, 0, func(c *conn, args [][]byte) error {
		here, err := localHandlers[name](c.server, c, args)
		if err != nil {
			return err
		}
		query, err := c.server.postFor(name, args)
		if err == nil {
			write(&c.out, args, append(c.server.ask(query...), here))
		}
		return err
	})
}

// request is a query received from another replica.
type request struct {
	asker     uint16
	number    uint64
	args      [][]byte // a command in localHandlers; if nil, receivers is the answer
	receivers []int
	liveness  bool // it is a livenessQuery
}

// maxQueries bounds the queue of unanswered queries. Further ones are dropped.
const maxQueries = 1 << 14

// takeQuery queues a peer's query. It runs under the store's lock.
func (s *Server) takeQuery(asker uint16, number uint64, words [][]byte, receivers []int) {
	if len(words) == 0 {
		return
	}
	r := request{asker: asker, number: number}
	switch string(words[0]) {
	case livenessQuery:
		r.liveness = true
		s.others.mu.Lock()
		s.others.live[asker] = s.nextNumber()
		s.others.announcedAt[asker], s.others.quiet[asker] = number, false
		s.others.mu.Unlock()
	case receiversQuery:
		if s.isExcused(words[1:]) {
			return
		}
		for len(receivers) > 0 && receivers[len(receivers)-1] == 0 {
			receivers = receivers[:len(receivers)-1]
		}
		r.receivers = slices.Clone(receivers)
	default:
		for _, word := range words {
			r.args = append(r.args, bytes.Clone(word))
		}
	}
	// A replica that starts replays old queries, which must not affect its clients. One that was
	// cut off has had its clients all along, so it obeys late.
	isLate := s.quorum.caughtUp.Load() && len(r.args) > 1 && word(r.args[1]) == "kill"
	if s.quorum.lost() == nil || isLate {
		select {
		case s.others.asked <- r:
		default:
		}
	}
}

// answerQueries answers peers until the server stops. Queued answers are batched into one message.
func (s *Server) answerQueries() {
	s.running.Go(s.announce)
	for {
		note, size := store.Note([]byte(noteAnswer), decimal(s.Node)), 0
		for size == 0 || size < maxBurst && len(s.others.asked) > 0 {
			select {
			case r := <-s.others.asked:
				for _, word := range s.answer(r) {
					note, size = append(note, word), size+len(word)+1
				}
			case <-s.ended.Done():
				return
			}
		}
		s.broadcast(append(note, s.sayQuiet()...))
	}
}

// sayQuiet returns the fields that announce "no subscribers here", or nil if there are some.
func (s *Server) sayQuiet() [][]byte {
	o := &s.others
	if !o.announcing.TryLock() { // announceLive is announcing the opposite
		return nil
	}
	defer o.announcing.Unlock()
	if !s.hub.isEmpty() {
		return nil
	}
	o.announcedIn = nil
	o.mu.Lock()
	defer o.mu.Unlock()
	return [][]byte{decimal(0), decimal(s.nextNumber()), decimal(0)}
}

// answer returns the encoded answer to a query.
func (s *Server) answer(r request) [][]byte {
	words := [][]byte{decimal(r.asker), decimal(r.number), nil}
	for _, n := range r.receivers {
		words = append(words, decimal(n))
	}
	if r.liveness {
		words = append(words, decimal(uint64(s.machineTime(time.Now()))))
	}
	if r.args != nil {
		// A newer version may send an unknown query. It gets an empty answer.
		if own, err := lookup(r.args); own != nil && err == nil && localHandlers[own.Name] != nil {
			items, _ := localHandlers[own.Name](s, nil, r.args)
			for _, item := range items {
				words = append(words, []byte(item))
			}
		}
	}
	words[2] = decimal(len(words) - 3)
	return words
}

// isPublish reports whether the reply to a command counts subscribers.
func isPublish(args [][]byte) bool {
	var name [len("spublish")]byte
	if len(args[0]) > len(name) {
		return false
	}
	lowered := string(lower(name[:0], args[0]))
	return lowered == "publish" || lowered == "spublish"
}

// receiversQuery asks how many subscribers received each message of the enclosing request.
const receiversQuery = "heard"

// runCounting runs a write request, and corrects its PUBLISH replies to count the subscribers of
// all replicas, unless the store does. One query covers the whole request.
func (c *conn) runCounting(r store.Request) (store.Result, error) {
	s, commands := c.server, r.Commands
	publishes := slices.ContainsFunc(commands, isPublish) && !s.storeCountsAll()
	if publishes && !s.others.enabled.Load() {
		s.broadcast(store.Note([]byte(noteAnswer))) // checks whether the feature level has risen
	}
	if !publishes || !s.others.enabled.Load() {
		return s.writeIn(&c.longRequest, &r)
	}
	q, note := s.newQuery([]byte(receiversQuery))
	defer s.others.forget(q)
	r.Commands = append(slices.Clip(commands), note)
	result, err := s.writeIn(&c.longRequest, &r)
	if err != nil || result.Len() == 0 {
		return result, err
	}
	receivers := sums(s.awaitAnswers(q))
	total := store.Result{Database: result.Database, Unfinished: result.Unfinished,
		Level: result.Level, Replies: make([]byte, 0, len(result.Replies)+8*len(receivers))}
	if r.Atomic {
		total.Add(result.Take(1))
	}
	for _, args := range commands[:result.Len()] {
		reply := result.Take(1)
		if len(receivers) > 0 && isPublish(args) && reply[0] != '-' {
			reply, receivers = fmt.Appendf(nil, ":%d\r\n", receivers[0]), receivers[1:]
		}
		total.Add(reply)
	}
	return total, nil
}

// countOwn records this replica's receiver counts as an answer to its own query. It also
// settles which excuses hold at this point of the log, since their replicas do not answer.
func (s *Server) countOwn(number uint64, receivers []int) {
	s.others.mu.Lock()
	defer s.others.mu.Unlock()
	if q := s.others.open[number]; q != nil {
		for _, n := range receivers {
			q.answers[s.Node] = append(q.answers[s.Node], strconv.Itoa(n))
		}
		for _, e := range q.excuses {
			if s.others.announcedAt[e.node] == e.announcedAt {
				q.answers[e.node] = nil
			}
		}
	}
}

// sums adds lists of numbers element by element.
func sums(answers [][]string) (all []int64) {
	for _, items := range answers {
		for i, item := range items {
			if i == len(all) {
				all = append(all, 0)
			}
			n, _ := strconv.ParseInt(item, 10, 64)
			all[i] += n
		}
	}
	return all
}

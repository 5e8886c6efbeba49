package server

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/sentinel"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/wait"
)

var subscriptionCommands = []command{
	row("subscribe", -2, whileSubscribed|subscribes, subscribe(ordinary)),
	row("psubscribe", -2, whileSubscribed|subscribes, subscribe(pattern)),
	row("ssubscribe", -2, whileSubscribed|subscribes, subscribe(sharded)),
	row("unsubscribe", -1, whileSubscribed|subscribes, unsubscribe(ordinary)),
	row("punsubscribe", -1, whileSubscribed|subscribes, unsubscribe(pattern)),
	row("sunsubscribe", -1, whileSubscribed|subscribes, unsubscribe(sharded)),
	row("pubsub", -2, parent, nil),
	censusRow("pubsub|channels", -2, writeChannels),
	censusRow("pubsub|shardchannels", -2, writeChannels),
	censusRow("pubsub|numsub", -2, writeSubscribers),
	censusRow("pubsub|shardnumsub", -2, writeSubscribers),
	censusRow("pubsub|numpat", 2, func(out *store.Replies, _ [][]byte, answers [][]string) {
		out.Int(int64(len(union(answers))))
	}),
}

func errSubscribed(command []byte) error {
	return fmt.Errorf("ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT "+
		"/ RESET are allowed in this context", strings.ToLower(string(command)))
}

// maxSearchPattern bounds the length of a pattern with several stars, which takes quadratic time to
// match while the log is applied. The work budget cannot cover that, since only this replica knows
// the pattern.
const maxSearchPattern = 1024

var errSearch = errors.New("ERR a pattern with more than one * may have 1024 bytes")

func isLongSearch(like []byte) bool {
	return len(like) > maxSearchPattern && bytes.Count(like, []byte("*")) > 1
}

func subscribe(kind int) func(*conn, [][]byte) error {
	return func(c *conn, args [][]byte) error {
		if kind == pattern && slices.ContainsFunc(args[1:], isLongSearch) {
			return errSearch
		}
		if err := c.reserveTopics(kind, args[1:]); err != nil {
			return err
		}
		for _, name := range args[1:] {
			c.subscribe(kind, string(name))
			c.notice(args[0], name, kind)
		}
		return nil
	}
}

func unsubscribe(kind int) func(*conn, [][]byte) error {
	return func(c *conn, args [][]byte) error {
		names := args[1:]
		if len(names) == 0 {
			for name := range c.subscriptions[kind] {
				names = append(names, []byte(name))
			}
			if len(names) == 0 {
				names = [][]byte{nil}
			}
		}
		for _, name := range names {
			c.unsubscribe(kind, string(name))
			c.notice(args[0], name, kind)
		}
		return nil
	}
}

// subscribe and unsubscribe change what the client is told. The hub follows in commitSubscriptions,
// before any reply leaves.
func (c *conn) subscribe(kind int, name string) {
	if _, has := c.subscriptions[kind][name]; has {
		return
	}
	if c.subscriptions[kind] == nil {
		c.subscriptions[kind] = map[string]struct{}{}
	}
	c.subscriptions[kind][name] = struct{}{}
	c.subscriptionBytes += len(name) + subscriptionSize
	c.outbox.open = true
	topic := store.Topic{Kind: kind, Name: name}
	c.uncommitted = append(c.uncommitted, subscriptionChange{Topic: topic, begins: true})
}

func (c *conn) unsubscribe(kind int, name string) {
	if _, has := c.subscriptions[kind][name]; !has {
		return
	}
	delete(c.subscriptions[kind], name)
	c.subscriptionBytes -= len(name) + subscriptionSize
	topic := store.Topic{Kind: kind, Name: name}
	c.uncommitted = append(c.uncommitted, subscriptionChange{Topic: topic})
}

func (c *conn) unsubscribeAll() {
	for kind, names := range c.subscriptions {
		for name := range names {
			c.unsubscribe(kind, name)
		}
	}
}

// dropSubscriptions ends the subscriptions of a client that has gone.
func (c *conn) dropSubscriptions() {
	c.unsubscribeAll()
	c.hub.apply(c, c.uncommitted, false)
	c.uncommitted = nil
	c.releaseTopics()
}

// commitSubscriptions makes the changes of a burst take effect, after every message that was
// published before them. Without a quorum a new subscription waits, since few clients repeat one
// that gets an error. It reports false if the client has gone meanwhile.
func (c *conn) commitSubscriptions() bool {
	s, changes := c.server, c.uncommitted
	c.uncommitted = nil
	defer c.releaseTopics()
	isLocal := c.isSentinel() || s.replica == nil
	apply := func() { c.hub.apply(c, changes, false) }
	isOfLog := func(one subscriptionChange) bool {
		return one.Kind != ordinary || !sentinel.IsEvent(one.Name)
	}
	begins := func(one subscriptionChange) bool { return one.begins && isOfLog(one) }
	var gone chan struct{}
	switch {
	case isLocal || !slices.ContainsFunc(changes, isOfLog):
		apply()
	case !slices.ContainsFunc(changes, begins):
		if !s.enrol(c, changes) {
			apply()
		}
	default:
		for !s.enrol(c, changes) && s.read(apply) != nil {
			if gone == nil {
				var stop func()
				gone, stop = c.listen()
				defer stop()
			}
			s.sleep(registryRetry)
			if wait.Poll(gone) || s.ended.Err() != nil {
				c.uncommitted = changes
				return false
			}
		}
	}
	if !isLocal && c.subscribed() > 0 {
		s.announceLive()
	}
	return true
}

// notice writes a (un)subscribe confirmation, even if the client has turned replies off.
func (c *conn) notice(command, name []byte, kind int) {
	if before := len(c.out.Buffer); c.muted() {
		defer func() { c.notices = append(c.notices, c.out.Buffer[before:]...) }()
	}
	c.out.Push(3)
	c.out.Text(word(command))
	if name == nil {
		c.out.Null()
	} else {
		c.out.Bulk(name)
	}
	if kind == sharded {
		c.out.Int(int64(len(c.subscriptions[sharded])))
	} else {
		c.out.Int(int64(len(c.subscriptions[ordinary]) + len(c.subscriptions[pattern])))
	}
}

func channelsIn(kind int) censusHandler {
	return func(from census, args [][]byte) ([]string, error) {
		if len(args) > 3 {
			return nil, errSubcommand(args)
		}
		if len(args) == 3 && isLongSearch(args[2]) {
			return nil, errSearch
		}
		return slices.DeleteFunc(from.topics(kind), func(name string) bool {
			return len(args) == 3 && !store.Match(args[2], []byte(name))
		}), nil
	}
}

// union returns the items of all answers, sorted and without duplicates.
func union(answers [][]string) []string {
	all := slices.Concat(answers...)
	slices.Sort(all)
	return slices.Compact(all)
}

func writeChannels(out *store.Replies, _ [][]byte, answers [][]string) {
	writeTexts(out, out.Array, union(answers))
}

func subscribersIn(kind int) censusHandler {
	return func(from census, args [][]byte) (counts []string, _ error) {
		for _, name := range args[2:] {
			counts = append(counts, strconv.Itoa(from.subscribers(kind, string(name))))
		}
		return counts, nil
	}
}

func writeSubscribers(out *store.Replies, args [][]byte, answers [][]string) {
	counts := sums(answers)
	out.Array(2 * len(args[2:]))
	for i, name := range args[2:] {
		out.Bulk(name)
		out.Int(counts[i])
	}
}

// published delivers a committed message to this replica's subscribers. It runs within Apply.
func (s *Server) published(toShard bool, channel, message []byte) int {
	if string(channel) == noteHello && !s.Store.FromClient() {
		s.noted([][]byte{channel, message}, nil)
		return 0
	}
	if toShard {
		return s.hub.publish(sharded, channel, message, &s.cork)
	}
	return s.hub.publish(ordinary, channel, message, &s.cork)
}

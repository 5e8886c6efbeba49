package store

import (
	"fmt"
	"slices"
	"strings"
)

// Each replica derives the same keyspace notifications from the log, for its own subscribers.
// Stream commands call notify. For other commands, announce infers the events from their changes,
// so they cost nothing while notifications are off.

// Events is a set of classes of events, and of the two kinds of channels.
type Events uint16

// eventLetters has the letter of each bit of Events, as notify-keyspace-events takes it. Nothing is
// evicted and there are no modules, so e and d have no events.
const eventLetters = "g$lshzxetdnKE"

const (
	ofKeys Events = 1 << iota
	ofStrings
	ofLists
	ofSets
	ofHashes
	ofSortedSets
	ofExpiry
	_
	ofStreams
	_
	ofNewKeys
	toKeyspace
	toKeyevent

	allEvents = ofNewKeys - 1 // the letter A
)

func parseEvents(letters []byte) (all Events, err error) {
	for _, letter := range letters {
		switch bit := strings.IndexByte(eventLetters, letter); {
		case letter == 'A':
			all |= allEvents
		case letter == 'm':
			return 0, redisError("There are no key-miss events: reads do not reach all replicas.")
		case bit < 0:
			return 0, redisError("Invalid event class character. Use 'Ag$lshzxeKEtdn'.")
		default:
			all |= 1 << bit
		}
	}
	return all, nil
}

// String returns the letters.
func (e Events) String() (letters string) {
	if e&allEvents == allEvents {
		letters, e = "A", e&^allEvents
	}
	for bit, letter := range eventLetters {
		if e&(1<<bit) != 0 {
			letters += string(letter)
		}
	}
	return letters
}

// event is a keyspace notification.
type event struct {
	class Events
	name  string
}

// emit publishes an event if its class is enabled. Scripts and transactions defer it to their end.
func (s *dataset) emit(e event, database int, key string) {
	on := s.settings.Events
	if on&e.class == 0 {
		return
	}
	// The next spend checks the budget: during expiry there is no command to abort.
	s.call.spent = s.call.spent.plus(work{2 * (argSteps + len(key)), 2 * (recordBytes + len(key))})
	s.undo.retained += 2 * (recordBytes + len(key))
	if s.Publish == nil {
		return
	}
	publish := func(kind, name, text string) {
		m := message{channel: fmt.Appendf(nil, "__%s@%d__:%s", kind, database, name),
			text: []byte(text)}
		if s.undo.number != 0 {
			s.undo.held = append(s.undo.held, m)
		} else {
			s.Publish(false, m.channel, m.text)
		}
	}
	if on&toKeyspace != 0 {
		publish("keyspace", key, e.name)
	}
	if on&toKeyevent != 0 {
		publish("keyevent", e.name, key)
	}
}

// notify emits the event of a stream command.
func (c *call) notify(name string, key []byte) {
	c.emit(event{ofStreams, name}, c.database, borrow(key))
}

// emitLifecycle emits the events "expired" and "new". old is the key's slot before the change.
func (s *dataset) emitLifecycle(database int, key string, old slot) {
	if old.exists() {
		if !s.hasEnded(old) {
			return
		}
		s.emit(event{ofExpiry, "expired"}, database, key)
	}
	if s.databases[database].keys.get(key).exists() {
		s.emit(event{ofNewKeys, "new"}, database, key)
	}
}

// eventOf maps a command to the event for each key it changes, if the name alone determines that.
var eventOf = map[string]event{}

func init() {
	// "a=b": the command a has the event b. The others have their own name.
	for class, list := range map[Events]string{
		ofKeys: "copy=copy_to expire expireat=expire persist pexpire=expire pexpireat=expire restore",
		ofStrings: "append bitfield=setbit bitop=set decr=incrby decrby=incrby getset=set incr=incrby " +
			"incrby incrbyfloat mset=set msetnx=set psetex=set set setbit setex=set setnx=set setrange",
		ofLists: "blpop=lpop brpop=rpop linsert lpop lpush lpushx=lpush lrem lset ltrim rpop rpush " +
			"rpushx=rpush sort=sortstore",
		ofSets:   "sadd sdiffstore sinterstore spop srem sunionstore",
		ofHashes: "hdel hincrby hincrbyfloat hmset=hset hset hsetnx=hset",
		ofSortedSets: "bzpopmax=zpopmax bzpopmin=zpopmin zadd zdiffstore zincrby=zincr zinterstore " +
			"zpopmax zpopmin zrangestore zrem zremrangebylex zremrangebyrank zremrangebyscore " +
			"zunionstore",
	} {
		for word := range strings.FieldsSeq(list) {
			command, name, differs := strings.Cut(word, "=")
			if !differs {
				name = command
			}
			eventOf[command] = event{class, name}
		}
	}
}

// announce emits the events of a command, after it has run and before settle.
func (c *call) announce() {
	gone := c.gone
	c.gone = gone[:0]
	name := strings.TrimSuffix(c.command.Name, "nx")
	if len(gone) > 0 && (name == "move" || name == "rename") {
		to := c.changed[len(c.changed)-1]
		c.emit(event{ofKeys, name + "_from"}, c.database, gone[0])
		c.emit(event{ofKeys, name + "_to"}, to.database, to.key())
		return
	}
	for i, p := range c.changed {
		e, ok := c.eventAt(i)
		if !ok || p.silent {
			continue
		}
		c.emit(e, p.database, p.key())
		if e.name == "set" && c.setsExpiry() {
			c.emit(event{ofKeys, "expire"}, p.database, p.key())
		}
		if entry := p.entry(); entry != nil && entry.value.len() == 0 {
			c.emit(event{ofKeys, "del"}, p.database, p.key())
		}
	}
	for _, key := range gone {
		c.emit(event{ofKeys, "del"}, c.database, key)
	}
}

// eventAt returns the event for one of the command's changes, if that has one.
func (c *call) eventAt(i int) (e event, ok bool) {
	either := func(first bool, a, b string) string {
		if first {
			return a
		}
		return b
	}
	switch c.command.Name {
	case "getex":
		return event{ofKeys, either(c.changed[i].expiry().deadline == 0, "persist", "expire")}, true
	case "rpoplpush", "brpoplpush":
		return event{ofLists, either(i == 0, "lpush", "rpop")}, true
	case "lmove", "blmove": // they edit the target first
		end := either(isWord(c.args[4-i], "left"), "l", "r")
		return event{ofLists, end + either(i == 0, "push", "pop")}, true
	case "lmpop", "blmpop":
		o, _ := c.parseMultiPop()
		return event{ofLists, either(o.fromEnd, "rpop", "lpop")}, true
	case "zmpop", "bzmpop":
		o, _ := c.parseMultiPop()
		return event{ofSortedSets, either(o.fromEnd, "zpopmax", "zpopmin")}, true
	case "smove":
		return event{ofSets, either(c.changed[i].key() == string(c.args[1]), "srem", "sadd")}, true
	case "zadd":
		isScore := func(arg []byte) bool { _, err := parseFloat(arg); return err == nil }
		if rest := c.args[2:]; hasWord(rest[:slices.IndexFunc(rest, isScore)], "incr") {
			return eventOf["zincrby"], true
		}
	}
	e, ok = eventOf[c.command.Name]
	return e, ok
}

func hasWord(args [][]byte, word string) bool {
	return slices.ContainsFunc(args, func(arg []byte) bool { return isWord(arg, word) })
}

// setsExpiry reports whether a command that has set a string also set a TTL.
func (c *call) setsExpiry() bool {
	return c.changed[0].expiry().deadline != 0 &&
		(c.command.Name != "set" || !hasWord(c.args[3:], "keepttl"))
}

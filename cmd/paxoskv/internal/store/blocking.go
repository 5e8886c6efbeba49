package store

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A blocking command never blocks in the store: without data it replies null, as Redis does on
// timeout. The store then queues it as a waiter (blocking_handoff.go) or as a reader
// (blocking_readers.go), or the server retries it when Store.Ready reports one of its keys.

var (
	errTimeout         = errors.New("ERR timeout is not a float or out of range")
	errNegativeTimeout = errors.New("ERR timeout is negative")
)

// Waits reports whether a command may wait with these arguments.
func (command *Command) Waits(args [][]byte) bool {
	if command.Flags&Blocks == 0 || !command.readsStreams() {
		return command.Flags&Blocks != 0
	}
	o, err := parseStreamRead(args, false)
	return err == nil && o.timeout != nil
}

func (command *Command) readsStreams() bool { return strings.HasPrefix(command.Name, "xread") }

func (command *Command) moves() bool {
	return command.Name == "blmove" || command.Name == "brpoplpush"
}

// Sources returns the keys that a blocking command waits for, which excludes a move's destination.
func (command *Command) Sources(args [][]byte) [][]byte {
	if command.moves() {
		return args[1:2]
	}
	return command.Keys(args)
}

// IsNull reports whether a reply is a RESP null.
func IsNull(reply []byte) bool {
	switch string(reply) {
	case "$-1\r\n", "*-1\r\n", "_\r\n":
		return true
	}
	return false
}

// Awaited returns the type of values that a blocking command waits for. group is the consumer group
// of XREADGROUP, else nil.
func (command *Command) Awaited(args [][]byte) (kind string, group *string) {
	switch {
	case strings.HasPrefix(command.Name, "bz"):
		return "zset", nil
	case !command.readsStreams():
		return "list", nil
	}
	if o, _ := parseStreamRead(args, false); o.hasGroup {
		group = &o.group
	}
	return "stream", group
}

// Unread returns how many new entries a stream has for a group, up to limit. If the group is gone
// it returns limit, since all waiters must wake up for an error.
func (store *Store) Unread(database int, key, group string, limit int) int {
	s := datasetOf(store)
	found := s.stream(database, key)
	if found == nil || found.group(group) == nil {
		return limit
	}
	g := found.group(group)
	returned, _ := g.consumer(undelivered)
	return min(found.unread(g.lastID, limit)+returned.pending, limit)
}

// stream returns the stream of a key, or nil.
func (s *dataset) stream(database int, key string) (found *stream) {
	if e := s.live(database, key).entry(); e != nil {
		found, _ = e.value.(*stream)
	}
	return found
}

// wake signals the clients blocked on a key.
func (s *dataset) wake(database int, key string) {
	s.waiters.signal(database, key)
	s.readers.signal(database, key)
	if s.Ready != nil {
		s.Ready(database, key)
	}
}

func (s *dataset) wakeAll(database int) {
	s.waiters.replaced[database], s.waiters.due = true, true
	s.readers.replaced = true
	if s.AllReady != nil {
		s.AllReady(database)
	}
}

// Timeout returns how long a blocking command waits; 0: for ever.
func (command *Command) Timeout(args [][]byte) (time.Duration, error) {
	if command.readsStreams() {
		o, _ := parseStreamRead(args, false)
		return parseMilliseconds(o.timeout)
	}
	if command.Flags&Movable != 0 {
		return parseTimeout(args[1])
	}
	return parseTimeout(args[len(args)-1])
}

func parseTimeout(arg []byte) (time.Duration, error) {
	seconds, err := parseFloat(arg)
	if err != nil {
		return 0, errTimeout
	}
	switch ms := math.Ceil(float64(seconds * 1000)); {
	case ms < 0, ms >= math.MaxInt64: // Redis calls both negative
		return 0, errNegativeTimeout
	case ms >= float64(math.MaxInt64/time.Millisecond):
		return math.MaxInt64, nil
	default:
		return time.Duration(ms) * time.Millisecond, nil
	}
}

func parseMilliseconds(arg []byte) (time.Duration, error) {
	switch ms, err := parseInt(arg); {
	case err != nil:
		return 0, errors.New("ERR timeout is not an integer or out of range")
	case ms < 0:
		return 0, errNegativeTimeout
	default:
		return time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond, nil
	}
}

// keyCounts maps a command to the index of its numkeys argument.
var keyCounts = map[string]int{
	"blmpop": 2, "bzmpop": 2, "lmpop": 1, "zmpop": 1, "sintercard": 1, "zintercard": 1,
	"zdiff": 1, "zinter": 1, "zunion": 1, "zdiffstore": 2, "zinterstore": 2, "zunionstore": 2,
	"eval": 2, "evalsha": 2, "eval_ro": 2, "evalsha_ro": 2,
}

// Keys returns the key arguments of a command, as far as the arguments are well-formed.
func (command *Command) Keys(args [][]byte) (keys [][]byte) {
	if command.readsStreams() {
		o, _ := parseStreamRead(args, false)
		return o.keys
	}
	if command.First > 0 {
		last := command.Last
		if last < 0 {
			last += len(args)
		}
		for i := command.First; i <= last && i < len(args); i += command.Step {
			keys = append(keys, args[i])
		}
	}
	if at := keyCounts[command.Name]; at > 0 && at < len(args) {
		if n, err := strconv.Atoi(string(args[at])); err == nil && n > 0 {
			following := args[at+1:]
			keys = append(keys, following[:min(n, len(following))]...)
		}
	}
	if slices.Contains([]string{"memory", "xgroup", "xinfo"}, command.Name) && len(args) > 2 {
		keys = append(keys, args[2])
	}
	if command.Name == "sort" {
		for i := 2; i+1 < len(args); i++ {
			if strings.EqualFold(string(args[i]), "store") {
				keys = append(keys, args[i+1])
			}
		}
	}
	return keys
}

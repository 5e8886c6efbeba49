package server

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
)

var clientCommands = []command{
	row("client", -2, parent, nil),
	row("client|id", 2, 0, func(c *conn, _ [][]byte) error {
		c.out.Int(int64(c.id))
		return nil
	}),
	row("client|getname", 2, 0, func(c *conn, _ [][]byte) error {
		if c.info.name == "" {
			c.out.Null()
		} else {
			c.out.Text(c.info.name)
		}
		return nil
	}),
	row("client|setname", 3, 0, func(c *conn, args [][]byte) error {
		if err := checkName(args[2]); err != nil {
			return err
		}
		c.info.setName(string(args[2]))
		return c.replyOK()
	}),
	row("client|setinfo", 4, 0, setInfo),
	row("client|info", 2, 0, func(c *conn, _ [][]byte) error {
		c.updateInfo()
		c.out.Verbatim(c.String() + "\n")
		return nil
	}),
	clusterWide("client|list", -2, writeClients),
	clusterWide("client|kill", -3, writeKilled),
	row("client|reply", 3, 0, setReply),
	clusterWide("client|unblock", -3, func(out *store.Replies, _ [][]byte, answers [][]string) {
		out.Int(sums(answers)[0])
	}),
	clusterWide("client|pause", -3, writeOK),
	clusterWide("client|unpause", 2, writeOK),
	row("client|no-evict", 3, 0, func(c *conn, args [][]byte) error {
		if w := word(args[2]); w != "on" && w != "off" {
			return errSyntax
		}
		c.info.mu.Lock()
		defer c.info.mu.Unlock()
		c.info.noEvict = word(args[2]) == "on" && !c.isSentinel() // that port has no password
		return c.replyOK()
	}),
}

func setInfo(c *conn, args [][]byte) error {
	at := slices.Index([]string{"lib-name", "lib-ver"}, word(args[2]))
	if at < 0 {
		return fmt.Errorf("ERR Unrecognized option '%s'", args[2])
	}
	if checkName(args[3]) != nil {
		return redisError("ERR " + word(args[2]) +
			" cannot contain spaces, newlines or special characters.")
	}
	c.info.mu.Lock()
	defer c.info.mu.Unlock()
	c.info.library[at] = string(args[3])
	return c.replyOK()
}

// filter selects connections for CLIENT LIST and CLIENT KILL.
type filter func(c *conn) bool

func byKind(kind string) (filter, error) {
	switch kind {
	case "normal", "pubsub", "master", "replica", "slave":
		return func(c *conn) bool {
			c.info.mu.Lock()
			defer c.info.mu.Unlock()
			return c.kind() == kind
		}, nil
	}
	return nil, fmt.Errorf("ERR Unknown client type '%s'", kind)
}

func writeOK(out *store.Replies, _ [][]byte, _ [][]string) { ok(out) }

func listHere(s *Server, asker *conn, args [][]byte) (lines []string, err error) {
	chosen := func(*conn) bool { return true }
	switch {
	case len(args) == 2:
	case len(args) == 4 && word(args[2]) == "type":
		chosen, err = byKind(word(args[3]))
		if err != nil {
			return nil, err
		}
	case len(args) > 3 && word(args[2]) == "id":
		ids := map[uint64]bool{}
		for _, arg := range args[3:] {
			id, err := strconv.ParseInt(string(arg), 10, 64)
			if err != nil {
				return nil, errors.New("ERR Invalid client ID")
			}
			ids[uint64(id)] = true
		}
		chosen = func(c *conn) bool { return ids[c.id] }
	default:
		return nil, errSyntax
	}
	if asker != nil {
		asker.updateInfo()
	}
	for _, c := range s.clients.list() {
		if chosen(c) { // replica= is not in CLIENT INFO: go-redis rejects unknown fields there
			lines = append(lines, fmt.Sprintf("%v replica=%d\n", c, s.Node))
		}
	}
	return lines, nil
}

// writeClients writes the lines sorted by their leading client ID.
func writeClients(out *store.Replies, _ [][]byte, answers [][]string) {
	lines := slices.Concat(answers...)
	slices.SortFunc(lines, func(a, b string) int {
		return cmp.Or(strings.IndexByte(a, ' ')-strings.IndexByte(b, ' '), cmp.Compare(a, b))
	})
	out.Verbatim(strings.Join(lines, ""))
}

func killHere(s *Server, asker *conn, args [][]byte) ([]string, error) {
	if len(args) == 3 { // the old form
		args = [][]byte{args[0], args[1], []byte("addr"), args[2], []byte("skipme"), []byte("no")}
	}
	if len(args)%2 != 0 {
		return nil, errSyntax
	}
	skipMe, filters := true, []filter(nil)
	for i := 2; i < len(args); i += 2 {
		value := string(args[i+1])
		var f filter
		switch word(args[i]) {
		case "id":
			id, err := strconv.ParseUint(value, 10, 64)
			if err != nil || id == 0 {
				return nil, errors.New("ERR client-id should be greater than 0")
			}
			f = func(c *conn) bool { return c.id == id }
		case "addr":
			f = func(c *conn) bool { return c.RemoteAddr().String() == value }
		case "laddr":
			f = func(c *conn) bool { return c.LocalAddr().String() == value }
		case "type":
			var err error
			f, err = byKind(word(args[i+1]))
			if err != nil {
				return nil, err
			}
		case "user":
			if value != "default" {
				return nil, fmt.Errorf("ERR No such user '%s'", value)
			}
			continue
		case "skipme":
			if w := word(args[i+1]); w != "yes" && w != "no" {
				return nil, errSyntax
			}
			skipMe = word(args[i+1]) == "yes"
			continue
		default:
			return nil, errSyntax
		}
		filters = append(filters, f)
	}
	killed := 0
	for _, other := range s.clients.list() {
		spares := func(f filter) bool { return !f(other) }
		switch {
		case other == asker && skipMe || slices.ContainsFunc(filters, spares):
			continue
		case other == asker: // close it after the reply
			asker.closing = true
		default:
			other.Close()
		}
		killed++
	}
	return []string{strconv.Itoa(killed)}, nil
}

func writeKilled(out *store.Replies, args [][]byte, answers [][]string) {
	switch killed := sums(answers)[0]; {
	case len(args) > 3:
		out.Int(killed)
	case killed > 0:
		ok(out)
	default:
		out.Error("ERR No such client")
	}
}

func setReply(c *conn, args [][]byte) error {
	switch word(args[2]) {
	case "on":
		c.mute = replyOn
		c.out.Simple("OK")
	case "off":
		c.mute = replyOff
	case "skip":
		if c.mute != replyOff {
			c.mute = skipsNext
		}
	default:
		return errSyntax
	}
	return nil
}

// pause is the state of CLIENT PAUSE.
type pause struct {
	until      time.Time
	onlyWrites bool
	over       chan struct{} // closed when the pause is replaced or lifted
}

func pauseHere(s *Server, _ *conn, args [][]byte) ([]string, error) {
	ms, err := strconv.ParseInt(string(args[2]), 10, 32)
	switch {
	case err != nil:
		return nil, errors.New("ERR timeout is not an integer or out of range")
	case ms < 0:
		return nil, errors.New("ERR timeout is negative")
	}
	p := &pause{until: time.Now().Add(time.Duration(ms) * time.Millisecond),
		over: make(chan struct{})}
	if len(args) > 3 {
		w := word(args[3])
		if w != "write" && w != "all" || len(args) > 4 {
			return nil, errors.New("ERR CLIENT PAUSE mode must be WRITE or ALL")
		}
		p.onlyWrites = w == "write"
	}
	s.setPause(p)
	return nil, nil
}

func unpauseHere(s *Server, _ *conn, _ [][]byte) ([]string, error) {
	s.setPause(nil)
	return nil, nil
}

// setPause also pauses the expiry of keys in an idle store, as Redis does.
func (s *Server) setPause(p *pause) {
	s.pausing.Lock()
	defer s.pausing.Unlock()
	var left time.Duration
	if p != nil {
		left = time.Until(p.until)
	}
	s.replica.PauseTicks(left)
	if before := s.pause.Swap(p); before != nil {
		close(before.over)
	}
}

// pausesWrites reports whether CLIENT PAUSE WRITE applies to a request that goes through the log.
// It is true without a pause.
func (s *Server) pausesWrites(r *store.Request) bool {
	writes := true
	if p := s.pause.Load(); p != nil && p.onlyWrites && time.Now().Before(p.until) {
		commands := store.Unpacked(r.Commands)
		s.replica.Peek(func() { writes = slices.ContainsFunc(commands, s.Store.MayWrite) })
	}
	return writes
}

// waitForPause blocks while CLIENT PAUSE applies to the request, and reports whether it did.
func (s *Server) waitForPause(writes bool) (waited bool) {
	for ; ; waited = true {
		p := s.pause.Load()
		if p == nil || p.onlyWrites && !writes || time.Now().After(p.until) ||
			s.ended.Err() != nil {
			return waited
		}
		select {
		case <-time.After(time.Until(p.until)):
		case <-p.over:
		case <-s.ended.Done():
		}
	}
}

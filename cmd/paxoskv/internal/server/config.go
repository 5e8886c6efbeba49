package server

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/store"
)

var configCommands = []command{
	row("config", -2, parent, nil),
	row("config|get", -3, 0, configGet),
	row("config|set", -4, untimed, configSet),
	row("config|resetstat", 2, 0, resetStatistics),
}

// settings returns the CONFIG GET parameters that clients and tools use. Without a quorum the
// values may be stale.
func (s *Server) settings() [][2]string {
	var changed store.Settings
	get := func() { changed = s.Store.Settings() }
	if s.read(get) != nil {
		s.replica.Peek(get)
	}
	maxMemory := changed.MaxMemory(s.defaultMaxMemory())
	s.buffers.maxMemory.Store(int64(maxMemory))
	return append([][2]string{
		{"appendonly", "yes"}, // redis-benchmark shows it
		{"bind", s.Address},
		{"cluster-enabled", "no"},
		{"databases", strconv.Itoa(store.Databases)},
		{"maxmemory", strconv.FormatUint(maxMemory, 10)},
		{"maxmemory-policy", "noeviction"},
		{"notify-keyspace-events", changed.Events.String()},
		{"port", s.port()},
		{"proto-max-bulk-len", strconv.Itoa(maxCommandSize(int64(maxMemory), 0))},
		{"save", ""},
	}, s.limitSettings()...)
}

func configGet(c *conn, args [][]byte) error {
	var found []string
	for _, setting := range c.server.settings() {
		for _, like := range args[2:] {
			if store.Match(lower(nil, like), []byte(setting[0])) {
				found = append(found, setting[0], setting[1])
				break
			}
		}
	}
	c.out.Fields(found...)
	return nil
}

// configSet changes the store's settings on all replicas through the log, and limits on this
// replica. An immutable setting may only be set to its current value.
func configSet(c *conn, args [][]byte) error {
	if len(args)%2 != 0 {
		return errSyntax
	}
	all, change := c.server.settings(), args[:2:2]
	var local [][2]string
	for pair := range slices.Chunk(args[2:], 2) {
		name, value := word(pair[0]), word(pair[1])
		switch at := slices.IndexFunc(all, func(s [2]string) bool { return s[0] == name }); {
		case at < 0:
			return fmt.Errorf("ERR Unknown option or number of arguments for CONFIG SET - '%.128s'",
				pair[0])
		case store.CanSet(name):
			change = append(change, pair...)
		case all[at][1] != value:
			if err := c.server.checkLimit(name, value); err != nil {
				return store.ErrSetting(pair[0], err)
			}
			local = append(local, [2]string{name, value})
		}
	}
	if c.isReadOnly() && len(change)+len(local) > 2 {
		return redisError("READONLY You can't write against a read only replica.")
	}
	if len(change) > 2 {
		result, err := c.request(&store.Request{Commands: [][][]byte{change}}, false)
		switch {
		case err != nil:
			return err
		case result.Level < feature.Settings:
			return errors.New("ERR CONFIG SET needs the store's level 2: upgrade all replicas")
		case bytes.HasPrefix(result.Replies, []byte("-")):
			c.out.Buffer = append(c.out.Buffer, result.Replies...)
			return nil
		}
		c.server.memory() // maxmemory-clients may be a share of the new maxmemory
	}
	c.server.setLimits(local)
	return c.replyOK()
}

// checkLimit returns why CONFIG SET cannot give a setting of this replica another value.
func (s *Server) checkLimit(name, value string) error {
	var l limits
	err := l.set(name, value)
	if err == errNoLimit {
		return errors.New("can't set immutable config")
	}
	if allowed := s.readFiles().Clients; err == nil && l.clients > int64(allowed) {
		return redisError(fmt.Sprint("The operating system is not able to handle the specified "+
			"number of clients, try with ", allowed))
	}
	return err
}

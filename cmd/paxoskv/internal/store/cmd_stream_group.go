package store

import (
	"cmp"
	"errors"
	"fmt"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

var groupSubcommands = subcommands{
	sub("create", -5, MayGrow, createGroup,
		"<key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <n>]: add a group that reads behind the id."),
	sub("createconsumer", 5, MayGrow, createConsumer, "<key> <group> <consumer>: add a consumer."),
	sub("delconsumer", 5, 0, deleteConsumer,
		"<key> <group> <consumer>: remove a consumer and forget its pending entries."),
	sub("destroy", 4, 0, destroyGroup, "<key> <group>: remove a group."),
	sub("setid", -5, 0, setGroupID,
		"<key> <group> <id|$> [ENTRIESREAD <n>]: let a group go on behind the id."),
}

var errNoStream = redisError("ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.")

// parseGroupOptions reads the options of XGROUP CREATE and SETID.
func (c *call) parseGroupOptions(mayMake bool) (makes bool, read int64, err error) {
	read = unknownCount
	for rest := c.args[5:]; len(rest) > 0 && err == nil; rest = rest[1:] {
		switch {
		case mayMake && isWord(rest[0], "mkstream"):
			makes = true
		case len(rest) > 1 && isWord(rest[0], "entriesread"):
			rest = rest[1:]
			read, err = parseInt(rest[0])
			if read < unknownCount {
				err = errors.New("ERR value for ENTRIESREAD must be positive or -1")
			}
		default:
			err = c.errOptions()
		}
	}
	return makes, read, err
}

// namedGroup returns the stream and the group that follow a subcommand, to be read. ifNoKey is the
// error if there is no stream.
func (c *call) namedGroup(ifNoKey error) (s *stream, g *group, err error) {
	s, err = find[*stream](c, c.args[2])
	if err != nil {
		return nil, nil, err
	} else if s == nil {
		return nil, nil, ifNoKey
	}
	g = s.group(string(c.args[3]))
	if g == nil {
		err = fmt.Errorf("NOGROUP No such consumer group '%s' for key name '%s'", c.args[3],
			c.args[2])
	}
	return s, g, err
}

// editGroup returns an existing stream and group for modification: see editQuietly.
func (c *call) editGroup(key []byte, g *group) (*stream, *group) {
	s := c.editQuietly(key)
	return s, s.editGroup(g.name)
}

// touch sets a consumer's seen time to now.
func (c *call) touch(key []byte, g *group, name string) {
	if g.touch(name, c.wall()) {
		c.spend(0, itemSize+len(name))
		c.notify("xgroup-createconsumer", key)
	}
}

// maxNameLen bounds the names of groups and consumers. A command copies or compares one for each
// of its ids.
const maxNameLen = 1024

var errName = errors.New("ERR the name of a group or a consumer may have 1024 bytes")

func checkName[T string | []byte](name T) error {
	if len(name) > maxNameLen {
		return errName
	}
	return nil
}

func createGroup(c *call) error {
	key, name := c.args[2], string(c.args[3])
	makes, read, err := c.parseGroupOptions(true)
	if err = cmp.Or(err, checkName(name)); err != nil {
		return err
	}
	s, err := find[*stream](c, key)
	var id streamID
	switch {
	case err != nil:
	case s == nil && !makes:
		err = errNoStream
	case len(c.args) > 8:
		err = c.errOptions()
	case string(c.args[4]) != "$":
		id, err = parseID(c.args[4])
	case s != nil:
		id = s.lastID
	}
	switch {
	case err != nil:
		return err
	case s == nil:
		s, _ = edit(c, key, newStream)
	case s.group(name) != nil:
		return errors.New("BUSYGROUP Consumer Group name already exists")
	default:
		s = c.editQuietly(key)
	}
	c.spend(0, 3*treeSize)
	s.addGroup(name, id, read)
	c.recount(key)
	c.notify("xgroup-create", key)
	c.out.Simple("OK")
	return nil
}

func setGroupID(c *call) error {
	_, read, err := c.parseGroupOptions(false)
	if err != nil {
		return err
	}
	s, g, err := c.namedGroup(errNoStream)
	if err != nil {
		return err
	}
	id := s.lastID
	if len(c.args) > 7 {
		err = c.errOptions()
	} else if string(c.args[4]) != "$" {
		id, err = parseEdge(c.args[4], 0)
	}
	if err != nil {
		return err
	}
	_, g = c.editGroup(c.args[2], g)
	g.lastID, g.read = id, read
	c.notify("xgroup-setid", c.args[2])
	c.wake(c.database, string(c.args[2]))
	c.out.Simple("OK")
	return nil
}

func destroyGroup(c *call) error {
	s, g, err := c.namedGroup(errNoStream)
	if s == nil {
		return err
	}
	if g != nil {
		c.editQuietly(c.args[2]).removeGroup(g)
		c.notify("xgroup-destroy", c.args[2])
		c.recount(c.args[2])
		c.wake(c.database, string(c.args[2]))
	}
	c.out.Bool(g != nil)
	return nil
}

func createConsumer(c *call) error {
	_, g, err := c.namedGroup(errNoStream)
	if err = cmp.Or(err, checkName(c.args[4])); err != nil {
		return err
	}
	name := string(c.args[4])
	_, had := g.consumer(name)
	if !had {
		_, g = c.editGroup(c.args[2], g)
		c.touch(c.args[2], g, name)
		c.recount(c.args[2])
	}
	c.out.Bool(!had)
	return nil
}

func deleteConsumer(c *call) error {
	_, g, err := c.namedGroup(errNoStream)
	if err != nil {
		return err
	}
	gone, had := g.consumer(string(c.args[4]))
	if had {
		c.spend(2*pendingSteps*gone.pending, 16*gone.pending)
		var s *stream
		s, g = c.editGroup(c.args[2], g)
		c.unshare(s, gone.pending)
		g.removeConsumer(gone.name)
		c.notify("xgroup-delconsumer", c.args[2])
		c.recount(c.args[2])
	}
	c.out.Int(int64(gone.pending))
	return nil
}

// A group's entries-read and lag follow Redis 8 from feature level 6 on, and Redis 7.0 below it.
// Redis 7.0 misses entries that were trimmed or deleted before the group reached them.

// hasGaps reports whether XDEL may have removed entries from an id on.
func (s *stream) hasGaps(from streamID) bool {
	return s.length > 0 && s.maxDeleted != streamID{} && !s.maxDeleted.less(from) &&
		!s.maxDeleted.less(s.firstID())
}

// addedUpTo returns how many entries were ever added up to an ID. That is known only at the ends of
// the stream; elsewhere it returns unknownCount.
func (s *stream) addedUpTo(id streamID) int64 {
	switch first := s.firstID(); {
	case s.added == 0:
		return 0
	case id == s.lastID, s.length == 0 && id.less(s.lastID):
		return s.added
	case s.lastID.less(id), s.hasGaps(first), first.less(id):
		return unknownCount
	case id == first:
		return s.added - int64(s.length) + 1
	}
	return s.added - int64(s.length)
}

// advance moves a group's cursor to id, the next entry of the stream.
func (g *group) advance(s *stream, id streamID, level uint32) {
	skips := s.hasGaps(id)
	if level >= feature.GroupLag {
		skips = g.lastID.less(s.firstID()) || s.hasGaps(g.lastID)
	}
	if g.read != unknownCount && !skips {
		g.read++
	} else if s.added != 0 {
		g.read = s.addedUpTo(id)
	}
	g.lastID = id
}

// lag returns how many entries a group has yet to read, if that is known.
func (g *group) lag(s *stream, level uint32) (n int64, isKnown bool) {
	first, read := s.firstID(), g.read
	isAllUnread := s.length == 0 || (g.lastID.less(first) && s.maxDeleted.less(first))
	if isAllUnread && level >= feature.GroupLag {
		return int64(s.length), true
	}
	if read == unknownCount || s.added == 0 || s.hasGaps(g.lastID) {
		read = s.addedUpTo(g.lastID)
	}
	return s.added - read, read != unknownCount
}

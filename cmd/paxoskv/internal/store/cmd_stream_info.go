package store

import "math"

var streamInfoSubcommands = subcommands{
	sub("consumers", 4, 0, describeConsumers, "<key> <group>: the consumers of a group."),
	sub("groups", 3, 0, describeGroups, "<key>: the groups of a stream."),
	sub("stream", -3, 0, describeStream,
		"<key> [FULL [COUNT <n>]]: a stream; with FULL its entries and groups too."),
}

// named writes the key of a map, and returns r for its value.
func (r *Replies) named(name string) *Replies {
	r.Text(name)
	return r
}

func describeConsumers(c *call) error {
	_, g, err := c.namedGroup(errNoKey)
	if err != nil {
		return err
	}
	c.out.Array(g.consumers.Len())
	g.consumers.Scan(func(one consumer) bool {
		c.out.Map(3)
		c.out.named("name").Text(one.name)
		c.out.named("pending").Int(int64(one.pending))
		c.out.named("idle").Int(c.idle(one.seen))
		return true
	})
	return nil
}

func describeGroups(c *call) error {
	s, err := findStream(c, c.args[2])
	if err != nil {
		return err
	}
	c.out.Array(s.groups.Len())
	s.groups.Scan(func(g *group) bool {
		c.out.Map(6)
		c.out.named("name").Text(g.name)
		c.out.named("consumers").Int(int64(g.consumers.Len()))
		c.out.named("pending").Int(int64(g.pending.Len()))
		s.writeProgress(&c.out, g, c.level)
		return true
	})
	return nil
}

// writeProgress writes three pairs of a map: how far a group has read.
func (s *stream) writeProgress(r *Replies, g *group, level uint32) {
	count := func(name string, n int64, isKnown bool) {
		r.Text(name)
		if isKnown {
			r.Int(n)
		} else {
			r.Null()
		}
	}
	r.named("last-delivered-id").id(g.lastID)
	count("entries-read", g.read, g.read != unknownCount)
	lag, isKnown := g.lag(s, level)
	count("lag", lag, isKnown)
}

// parseFull reads the options of XINFO STREAM. count bounds each list of the reply.
func (c *call) parseFull() (isFull bool, count int64, err error) {
	switch options := c.args[3:]; {
	case len(options) == 0:
		return false, 0, nil
	case len(options) == 1 && isWord(options[0], "full"):
		return true, 10, nil
	case len(options) != 3 || !isWord(options[0], "full") || !isWord(options[1], "count"):
		return false, 0, c.errOptions()
	}
	count, err = parseInt(c.args[5])
	if count < 0 {
		count = 10
	} else if count == 0 {
		count = math.MaxInt64
	}
	return true, count, err
}

func describeStream(c *call) error {
	s, err := findStream(c, c.args[2])
	if err != nil {
		return err
	}
	isFull, count, err := c.parseFull()
	if err != nil {
		return err
	}
	out := &c.out
	if isFull {
		out.Map(9)
	} else {
		out.Map(10)
	}
	out.named("length").Int(int64(s.length))
	out.named("radix-tree-keys").Int(int64(s.blocks.Len()))
	out.named("radix-tree-nodes").Int(int64(s.blocks.Len() + 1))
	out.named("last-generated-id").id(s.lastID)
	out.named("max-deleted-entry-id").id(s.maxDeleted)
	out.named("entries-added").Int(s.added)
	out.named("recorded-first-entry-id").id(s.firstID())
	if isFull {
		s.writeEntries(out.named("entries"), streamID{}, highestID, false, count)
		out.named("groups").Array(s.groups.Len())
		s.groups.Scan(func(g *group) bool {
			s.writeGroup(out, g, count, c.level)
			return true
		})
		return nil
	}
	out.named("groups").Int(int64(s.groups.Len()))
	if first, ok := s.get(s.firstID()); ok {
		out.named("first-entry").entry(first)
		out.named("last-entry").entry(s.lastEntry())
	} else {
		out.named("first-entry").Null()
		out.named("last-entry").Null()
	}
	return nil
}

// writeGroup writes a group for XINFO STREAM FULL.
func (s *stream) writeGroup(r *Replies, g *group, count int64, level uint32) {
	// list begins a list of pending entries, and returns the function that writes them.
	list := func(length int, withConsumer bool) func(pending) bool {
		left := min(int64(length), count)
		r.named("pel-count").Int(int64(length))
		r.named("pending").Array(int(left))
		return func(p pending) bool {
			if withConsumer {
				r.Array(4)
				r.id(p.id)
				r.Text(p.consumer)
			} else {
				r.Array(3)
				r.id(p.id)
			}
			r.Int(p.delivered)
			r.Int(p.deliveries)
			left--
			return left > 0
		}
	}
	r.Map(7)
	r.named("name").Text(g.name)
	s.writeProgress(r, g, level)
	g.pending.Scan(list(g.pending.Len(), true))
	r.named("consumers").Array(g.consumers.Len())
	g.consumers.Scan(func(one consumer) bool {
		r.Map(4)
		r.named("name").Text(one.name)
		r.named("seen-time").Int(one.seen)
		g.eachHeld(one.name, streamID{}, list(one.pending, false))
		return true
	})
}

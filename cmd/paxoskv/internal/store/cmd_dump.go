package store

import (
	"errors"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"wirepaxos/cmd/paxoskv/internal/rdb"
)

var dumpCommands = []commandRow{
	{"dump", 2, Reads, 1, 1, 1, dumpKey},
	{"restore", -4, Writes | MayGrow, 1, 1, 1, restoreKey},
}

func dumpKey(c *call) error {
	if e := c.entry(c.args[1]); e == nil {
		c.out.Null()
	} else {
		c.spend(2*visitSteps*elementsOf(e.value)+2*e.value.size(), 2*e.value.size())
		v := exported(e.value, c)
		c.out.Bulk(rdb.Dump(&v))
	}
	return nil
}

// maxRestored roughly bounds the memory of a value created by RESTORE. The payload's size is no
// bound, since it may be compressed.
const maxRestored = maxText

var (
	errBusy    = redisError("BUSYKEY Target key name already exists.")
	errPayload = errors.New("ERR DUMP payload version or checksum are wrong")
	errFormat  = errors.New("ERR Bad data format")
)

func restoreKey(c *call) error {
	key := c.args[1]
	replace, absolute, err := parseRestore(c.args[4:])
	if err != nil {
		return err
	}
	if !replace && c.entry(key) != nil {
		return errBusy
	}
	at, err := parseInt(c.args[2])
	switch {
	case err != nil:
		return err
	case at < 0:
		return errors.New("ERR Invalid TTL value, must be >= 0")
	case at > 0 && !absolute:
		if at > math.MaxInt64-c.wall() {
			return errExpireTime(c)
		}
		at += c.wall()
	}
	v, err := c.undump(c.args[3])
	if err != nil {
		return err
	}
	if at != 0 && at <= c.wall() {
		c.delete(key)
	} else if e := c.set(key, v); at != 0 {
		c.setExpiry(key, e, c.expireAt(at))
	}
	c.out.Simple("OK")
	return nil
}

// parseRestore reads the options of RESTORE. IDLETIME and FREQ have no effect: nothing is evicted.
func parseRestore(args [][]byte) (replace, absolute bool, err error) {
	usage := "" // which of the two was given
	for i := 0; i < len(args); i++ {
		switch option := strings.ToLower(string(args[i])); {
		case option == "replace":
			replace = true
		case option == "absttl":
			absolute = true
		case option != "idletime" && option != "freq", i+1 == len(args),
			usage != "" && usage != option:
			return false, false, errSyntax
		default:
			i, usage = i+1, option
			if err := checkUsage(option, args[i]); err != nil {
				return false, false, err
			}
		}
	}
	return replace, absolute, nil
}

func checkUsage(option string, arg []byte) error {
	switch n, err := parseInt(arg); {
	case err != nil:
		return err
	case option == "idletime" && n < 0:
		return errors.New("ERR Invalid IDLETIME value, must be >= 0")
	case option == "freq" && (n < 0 || n > 255):
		return errors.New("ERR Invalid FREQ value, must be >= 0 and <= 255")
	}
	return nil
}

func hasLongNames(v *rdb.Value) bool {
	isLong := func(c rdb.Consumer) bool { return len(c.Name) > maxNameLen }
	return v.Stream != nil && slices.ContainsFunc(v.Stream.Groups, func(g rdb.Group) bool {
		return len(g.Name) > maxNameLen || slices.ContainsFunc(g.Consumers, isLong)
	})
}

// payForImport charges for building a value's trees. Its elements' bytes were already charged.
func (c *call) payForImport(v *rdb.Value) {
	n := len(v.Elements)
	switch v.Kind {
	case "list", "hash":
		c.spend(n*findSteps(n, 0), 0)
	case "set":
		c.spend(2*n*findSteps(n, 0), 0)
	case "zset":
		c.spend(3*n*findSteps(n, 0), n*argBytes)
	case "stream":
		for _, g := range v.Stream.Groups {
			c.spend(pendingSteps*(len(g.Pending)+len(g.Consumers)), 0)
		}
	}
}

// undump decodes a payload. The error is the reply.
func (c *call) undump(payload []byte) (value, error) {
	v, err := rdb.UndumpMetered(payload, maxRestored, func(bytes int) { c.spend(2*bytes, bytes) },
		func(score string) { c.spend(floatSteps(score), 0) })
	switch {
	case err == rdb.ErrPayload:
		return nil, errPayload
	case err == rdb.ErrTooLarge:
		return nil, errors.New("ERR the value would take more than 512 MB: add its elements in parts")
	case errors.As(err, new(rdb.Unsupported)):
		return nil, errors.New("ERR " + err.Error())
	case err != nil:
		return nil, errFormat
	}
	if hasLongNames(&v) {
		return nil, errName
	}
	c.payForImport(&v)
	if made, ok := imported(&v); ok {
		return made, nil
	}
	return nil, errFormat
}

// Footprint returns the bytes that a key counts towards maxmemory at a feature level, or the error
// with which RESTORE refuses its value. It builds the value.
func Footprint(k *rdb.Key, level uint32) (bytes int, err error) {
	if hasLongNames(&k.Value) {
		return 0, errName
	}
	v, ok := imported(&k.Value)
	if !ok {
		return 0, errFormat
	}
	e := entry{key: k.Name, value: v}
	e.count()
	return countedAt(level, e.counted, int(e.saving)), nil
}

// Export takes a snapshot as Checkpoint does. write encodes it as an RDB file, and may run
// concurrently with the store.
func (store *Store) Export() (write func(io.Writer) error) { return store.ExportUnder(0) }

// ExportUnder is Export for a server with a Request.MaxMemory. The file names the effective limit.
//
//go:noinline
func (store *Store) ExportUnder(maxMemory uint64) (write func(io.Writer) error) {
	s := datasetOf(store)
	f := s.freeze()
	return func(out io.Writer) error { return f.export(out, f.settings.MaxMemory(maxMemory)) }
}

func (f *frozen) export(out io.Writer, maxMemory uint64) error {
	streams := false
	f.eachAlive(func(_ int, s slot) bool {
		streams = s.kind() == "stream"
		return !streams
	})
	w, shown := rdb.NewWriter(out, streams, time.Now()), new(view)
	if maxMemory != 0 {
		w.WriteMaxMemory(int64(maxMemory))
	}
	f.eachAlive(func(database int, s slot) bool {
		k := rdb.Key{Database: database, Name: s.key(), Deadline: s.expiry().unixMs}
		k.Value = exported(shown.valueOf(s), nil)
		return w.Write(&k) == nil // Close returns the error
	})
	return w.Close()
}

// eachAlive calls fn for each unexpired key, until fn returns false.
func (f *frozen) eachAlive(fn func(database int, s slot) bool) {
	now, more := lastExpired(f.now, f.level), true
	for i := 0; i < Databases && more; i++ {
		f.databases[i].keys.each(func(s slot) bool {
			deadline := s.expiry().deadline
			more = deadline != 0 && deadline <= now || fn(i, s)
			return more
		})
	}
}

// exported converts v for package rdb, sharing its memory. If c is not nil, it is charged for the
// fields of a stream.
func exported(v value, c *call) rdb.Value {
	out := rdb.Value{Kind: v.kind()}
	add := func(element string) bool {
		out.Elements = append(out.Elements, element)
		return true
	}
	switch v := v.(type) {
	case *text:
		out.Text = v.bytes
	case *list:
		v.each(add)
	case *set:
		v.each(add)
	case *hash:
		v.fields.each(func(field, value string) bool { return add(field) && add(value) })
	case *zset:
		v.each(func(s scored) bool {
			out.Scores = append(out.Scores, s.score)
			return add(s.member)
		})
	case *stream:
		out.Stream = exportedStream(v, c)
	}
	return out
}

// imported is the inverse of exported. ok is false if an element is duplicated.
func imported(v *rdb.Value) (made value, ok bool) {
	switch v.Kind {
	case "string":
		if len(v.Text) >= longText {
			return &text{v.Text}, true
		}
		return newText(v.Text), true
	case "list":
		l := newList()
		for _, element := range v.Elements {
			l.push(true, element)
		}
		return l, true
	case "set":
		s := newSet()
		for _, member := range v.Elements {
			s.add(member)
		}
		return s, s.len() == len(v.Elements)
	case "hash":
		h := newHash()
		for i := 0; i < len(v.Elements); i += 2 {
			h.set(v.Elements[i], v.Elements[i+1])
		}
		return h, 2*h.len() == len(v.Elements)
	case "zset":
		z := newZset()
		for i, member := range v.Elements {
			z.set(member, v.Scores[i])
		}
		return z, z.len() == len(v.Elements)
	}
	return importedStream(v.Stream), true
}

func exportedID(id streamID) rdb.ID { return rdb.ID{Ms: id.ms, Seq: id.seq} }
func importedID(id rdb.ID) streamID { return streamID{id.Ms, id.Seq} }

func exportedStream(s *stream, c *call) *rdb.Stream {
	out := &rdb.Stream{Last: exportedID(s.lastID), MaxDeleted: exportedID(s.maxDeleted),
		Added: uint64(s.added)}
	entries := func(yield func(rdb.Entry) bool) { exportEntries(s, c, yield) }
	if c == nil { // no budget bounds a copy of the entries
		out.Source = entries
	} else {
		out.Entries = slices.AppendSeq(make([]rdb.Entry, 0, s.length), entries)
	}
	s.groups.Scan(func(g *group) bool {
		out.Groups = append(out.Groups, exportedGroup(g))
		return true
	})
	return out
}

func exportEntries(s *stream, c *call, yield func(rdb.Entry) bool) {
	var fields [][]byte
	var before []string // entries usually have the same field names, and share them
	s.each(streamID{}, highestID, false, func(e streamEntry) bool {
		fields = e.fields(fields[:0])
		if c != nil { // a name that entries share counts once in the stream's size
			c.spend(visitSteps*len(fields)+len(e.names), 16*len(fields))
		}
		texts := make([]string, len(fields))
		for i, field := range fields {
			if i < len(before) && before[i] == string(field) {
				texts[i] = before[i]
			} else {
				texts[i] = string(field)
			}
		}
		before = texts
		return yield(rdb.Entry{ID: exportedID(e.id), Fields: texts})
	})
}

func exportedGroup(g *group) rdb.Group {
	out := rdb.Group{Name: g.name, Last: exportedID(g.lastID), Read: g.read}
	places := map[string]int{}
	g.consumers.Scan(func(c consumer) bool {
		places[c.name] = len(out.Consumers)
		out.Consumers = append(out.Consumers, rdb.Consumer{Name: c.name, Seen: c.seen})
		return true
	})
	g.pending.Scan(func(p pending) bool {
		out.Pending = append(out.Pending, rdb.Pending{ID: exportedID(p.id),
			Consumer: places[p.consumer], Delivered: p.delivered, Deliveries: uint64(p.deliveries)})
		return true
	})
	return out
}

func importedStream(from *rdb.Stream) *stream {
	s := newStream()
	var fields [][]byte
	for _, e := range from.Entries {
		fields = fields[:0]
		for _, field := range e.Fields {
			fields = append(fields, []byte(field))
		}
		s.add(importedID(e.ID), fields)
	}
	s.lastID, s.maxDeleted = importedID(from.Last), importedID(from.MaxDeleted)
	s.added = int64(from.Added)
	for _, from := range from.Groups {
		g := s.addGroup(from.Name, importedID(from.Last), from.Read)
		for _, c := range from.Consumers {
			g.touch(c.Name, c.Seen)
		}
		for _, p := range from.Pending {
			g.setPending(pending{importedID(p.ID), from.Consumers[p.Consumer].Name, p.Delivered,
				int64(p.Deliveries)})
		}
	}
	return s
}

package move

import (
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"wirepaxos/cmd/paxoskv/internal/rdb"
	"wirepaxos/internal/resp"
)

// aofWriter writes an append-only file: an RDB preamble, and then commands. The commands rebuild
// the streams that no RDB file can carry to all releases of Redis: see rdb.Stream.Disputed.
type aofWriter struct {
	out      io.Writer
	preamble *rdb.Writer
	commands []byte
}

func newAOFWriter(out io.Writer) *aofWriter {
	return &aofWriter{out: out, preamble: rdb.NewWriter(out, true, time.Now())}
}

func (w *aofWriter) write(k *rdb.Key) error {
	if _, isDisputed := disputed(k); !isDisputed {
		return w.preamble.Write(k)
	}
	w.add("SELECT", strconv.Itoa(k.Database))
	w.addStream(k.Name, k.Stream)
	if k.Deadline != 0 {
		w.add("PEXPIREAT", k.Name, strconv.FormatInt(k.Deadline, 10))
	}
	return nil
}

// close ends the file. maxMemory is the limit of the store that was exported, or 0.
func (w *aofWriter) close(maxMemory int64) error {
	if maxMemory != 0 {
		w.preamble.WriteMaxMemory(maxMemory)
	}
	if err := w.preamble.Close(); err != nil {
		return err
	}
	_, err := w.out.Write(w.commands)
	return err
}

func (w *aofWriter) add(args ...string) { w.commands = resp.Append(w.commands, args...) }

// addStream adds the commands that rebuild a stream, which has an entry. Only an existing entry can
// become pending, so a pending one that was deleted gets a placeholder, which is deleted again.
func (w *aofWriter) addStream(key string, s *rdb.Stream) {
	fields := map[rdb.ID][]string{} // nil for a placeholder
	for _, g := range s.Groups {
		for _, p := range g.Pending {
			fields[p.ID] = nil
		}
	}
	for _, e := range s.Entries {
		fields[e.ID] = e.Fields
	}
	ids := slices.SortedFunc(maps.Keys(fields), rdb.ID.Compare)
	for _, id := range ids {
		if fields[id] == nil {
			w.add("XADD", key, id.String(), "", "")
		} else {
			w.add(append([]string{"XADD", key, id.String()}, fields[id]...)...)
		}
	}
	for i := range s.Groups {
		w.addGroup(key, &s.Groups[i])
	}
	first := s.Entries[0].ID
	w.add("XTRIM", key, "MINID", first.String()) // unlike XDEL, it leaves MaxDeleted alone
	for _, id := range ids {
		if fields[id] == nil && id.Compare(first) > 0 {
			w.add("XDEL", key, id.String())
		}
	}
	w.add("XSETID", key, s.Last.String(), "ENTRIESADDED", strconv.FormatUint(s.Added, 10),
		"MAXDELETEDID", s.MaxDeleted.String())
	for _, g := range s.Groups { // Redis 8 caps this counter at the entries that were added
		w.add("XGROUP", "SETID", key, g.Name, g.Last.String(),
			"ENTRIESREAD", strconv.FormatInt(g.Read, 10))
	}
}

func (w *aofWriter) addGroup(key string, g *rdb.Group) {
	w.add("XGROUP", "CREATE", key, g.Name, g.Last.String())
	for _, c := range g.Consumers {
		w.add("XGROUP", "CREATECONSUMER", key, g.Name, c.Name)
	}
	for _, p := range g.Pending {
		w.add("XCLAIM", key, g.Name, g.Consumers[p.Consumer].Name, "0", p.ID.String(),
			"TIME", strconv.FormatInt(p.Delivered, 10),
			"RETRYCOUNT", strconv.FormatUint(p.Deliveries, 10), "JUSTID", "FORCE")
	}
}

// disputed is rdb.Stream.Disputed for a key of any type.
func disputed(k *rdb.Key) (id rdb.ID, found bool) {
	if k.Stream == nil {
		return rdb.ID{}, false
	}
	return k.Stream.Disputed()
}

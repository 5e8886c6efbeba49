package move

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"wirepaxos/cmd/paxoskv/internal/rdb"
	"wirepaxos/cmd/paxoskv/internal/store"
)

// With Skip, a key is either as in the source or absent. A key is left out once the store has
// missed a write to it, or once a write has computed it from a key that is left out. It comes back
// only when the source deletes it, or replaces it as a whole.
//
// The store may refuse a command when later ones are already on their way. So the importer sends
// all that it can, tracks the keys in the order of the replies, and after each batch deletes what
// the batch has written to keys that are left out.

// skipping is the importer's state for Skip.
type skipping struct {
	left    keySet // the keys that are left out
	wrong   keySet // those of them that the store may have, until the batch ends
	skipped int64  // what was left out and is no key, such as a function
	taken   int64  // keys and commands of this pass that were not left out
	example error  // why the validation pass would leave out a key
	warned  map[string]bool
}

// skip handles an item that cannot be imported and is no key. It returns nil if the import
// continues.
func (i *importer) skip(why error) error {
	if !i.Skip {
		return fmt.Errorf("%w (--skip leaves it out)", why)
	}
	if !i.checking {
		i.skipped++
		i.warnOnce(why)
	}
	return nil
}

// skipKey is skip for a key of an RDB file. The store has got nothing of it.
func (i *importer) skipKey(k *rdb.Key, why error) error {
	switch {
	case !i.Skip:
		return i.skip(why)
	case i.checking:
		i.example = why
	default:
		i.left.add(key{k.Database, k.Name})
		i.warnOnce(why)
	}
	return nil
}

// skipWrite is skip for a command. The command takes its place in the batch, but is not sent.
func (i *importer) skipWrite(from origin, args []string, why error) error {
	switch {
	case !i.Skip:
		return i.skip(why)
	case i.checking:
		if len(keyNames(args)) > 0 {
			i.example = why
		}
		return nil
	}
	i.sent = append(i.sent, request{from, args, why})
	i.withheld += weight(args)
	if i.withheld >= batchBytes {
		return i.flush()
	}
	return nil
}

// maxWarned bounds how many warnings are remembered, so that each is given once.
const maxWarned = 1 << 16

func (i *importer) warnOnce(why error) {
	if !i.warned[why.Error()] {
		i.Warn("left out: %v", why)
	}
	if len(i.warned) < maxWarned {
		i.warned[why.Error()] = true
	}
}

// track updates the keys that are left out after a write. refusal says why the store has not
// applied the write, or is nil.
func (i *importer) track(r request, reply any, refusal error) error {
	switch {
	case refusal != nil && !i.Skip:
		return i.skip(refusal)
	case refusal == nil && len(i.left) == 0:
		return nil
	}
	switch r.args[0] {
	case "FLUSHALL", "FLUSHDB", "SWAPDB":
		return i.trackDatabases(r, refusal)
	case "DEL", "UNLINK":
		if !isDatabase(r.database) { // the store has nothing to delete
			refusal = nil
		}
	}
	e := effectOf(r.database, r.args)
	if len(e.writes) == 0 && refusal != nil {
		return i.skip(refusal)
	}
	missing, depends := i.left.firstOf(e, r.database)
	for _, k := range e.writes {
		switch {
		case depends:
			i.leave(k, fmt.Errorf("%v: %s makes it depend on %v, which is left out", k, r.command,
				missing))
		case refusal != nil:
			i.leave(k, refusal)
		default:
			i.forget(k)
		}
	}
	if e.moves && e.reads[0] != e.writes[0] {
		i.trackMoved(e.reads[0], reply == "OK" || reply == int64(1), refusal)
	}
	return nil
}

// trackMoved handles the old name of a key that the source has renamed or moved. moved reports
// whether the store has done so too.
func (i *importer) trackMoved(old key, moved bool, refusal error) {
	absent := i.left.has(old) && !i.wrong.has(old)
	if moved || absent {
		i.forget(old)
		return
	}
	if refusal == nil {
		refusal = fmt.Errorf("%v: its new name is left out", old)
	}
	i.leave(old, refusal)
}

// trackDatabases handles a command for whole databases. One that the store has missed cannot be
// left out, since the importer does not know the keys that it concerns.
func (i *importer) trackDatabases(r request, refusal error) error {
	databases := []int{r.database}
	if r.args[0] == "SWAPDB" && len(r.args) == 3 {
		a, _ := strconv.Atoi(r.args[1])
		b, _ := strconv.Atoi(r.args[2])
		databases = []int{a, b}
	}
	if refusal != nil && slices.ContainsFunc(databases, isDatabase) {
		return fmt.Errorf("%w, and --skip cannot leave out a command for a whole database", refusal)
	}
	for _, set := range []keySet{i.left, i.wrong} {
		switch r.args[0] {
		case "FLUSHALL":
			clear(set)
		case "FLUSHDB":
			delete(set, r.database)
		case "SWAPDB":
			set.swap(databases[0], databases[1])
		}
	}
	return nil
}

func isDatabase(n int) bool { return 0 <= n && n < store.Databases }

// leave leaves out a key that a write has changed in the source.
func (i *importer) leave(k key, why error) {
	if !i.left.has(k) {
		i.left.add(k)
		i.warnOnce(why)
	}
	if isDatabase(k.database) {
		i.wrong.add(k)
	}
}

// forget notes that a key is as in the source.
func (i *importer) forget(k key) {
	i.left.remove(k)
	i.wrong.remove(k)
}

// deleteWrong deletes what the last batch has written to keys that are left out.
func (i *importer) deleteWrong() error {
	if len(i.wrong) == 0 {
		return nil
	}
	for database, set := range i.wrong {
		if _, err := i.target.do("SELECT", strconv.Itoa(database)); err != nil {
			return err
		}
		for names := slices.Collect(maps.Keys(set)); len(names) > 0; {
			n := chunk(names, 1)
			if _, err := i.target.do(append([]string{"DEL"}, names[:n]...)...); err != nil {
				return err
			}
			names = names[n:]
		}
	}
	clear(i.wrong)
	_, err := i.target.do("SELECT", strconv.Itoa(i.selected))
	return err
}

// checkTaken fails after the validation pass if it has left out every key.
func (i *importer) checkTaken() error {
	if i.taken == 0 && i.example != nil {
		return fmt.Errorf("--skip would leave out every key, such as %w", i.example)
	}
	return nil
}

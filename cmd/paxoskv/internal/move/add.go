package move

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"wirepaxos/cmd/paxoskv/internal/rdb"
	"wirepaxos/internal/resp"
)

// With Add the store keeps its keys, and the validation pass asks it for each key of the file. Only
// an RDB file can be added: a command, such as FLUSHALL or RENAME, could change any key.

var errAddsOnlyRDB = errors.New(`--add takes only an RDB file: save one with "redis-cli --rdb"`)

// overlap finds the keys that both the store and the file have.
type overlap struct {
	unasked    []key
	duplicates keySet
}

// askedAtOnce is how many keys one pipeline asks for. The replies fit into a socket's buffer.
const askedAtOnce = 2000

// lookUp notes a key of the validation pass, unless it has expired.
func (i *importer) lookUp(k *rdb.Key) error {
	expired := k.Deadline != 0 && k.Deadline <= time.Now().UnixMilli()
	if expired || !isDatabase(k.Database) {
		return nil
	}
	i.unasked = append(i.unasked, key{k.Database, k.Name})
	if len(i.unasked) < askedAtOnce {
		return nil
	}
	return i.askForDuplicates()
}

func (i *importer) askForDuplicates() error {
	for len(i.unasked) > 0 {
		i.selected = i.unasked[0].database
		if _, err := i.target.do("SELECT", strconv.Itoa(i.selected)); err != nil {
			return err
		}
		var pipeline []byte
		n := 0
		for ; n < len(i.unasked) && i.unasked[n].database == i.selected; n++ {
			pipeline = resp.Append(pipeline, "EXISTS", i.unasked[n].name)
		}
		_, _ = i.target.Write(pipeline) // the replies show an error
		for _, k := range i.unasked[:n] {
			reply, err := i.target.reply("EXISTS")
			if err != nil {
				return err
			}
			if reply != int64(0) {
				i.duplicates.add(k)
			}
		}
		i.unasked = i.unasked[n:]
	}
	return nil
}

// admitAdded decides after the validation pass whether the file can be added to the store's keys.
func (i *importer) admitAdded() error {
	if err := i.askForDuplicates(); err != nil {
		return err
	}
	if len(i.duplicates) > 0 && !i.Skip {
		return fmt.Errorf("the store already has %s of this file: %v (--skip keeps the store's values)",
			count(i.duplicates.size(), "key"), i.duplicates)
	}
	i.need += i.used - i.stale
	if i.limit > 0 && i.need > i.limit {
		return i.errTooLarge("about")
	}
	return nil
}

package move

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"wirepaxos/cmd/paxoskv/internal/rdb"
)

// putAll imports the keys of an RDB file. explain adds the source to decoding errors.
func (i *importer) putAll(ctx context.Context, r *rdb.Reader, explain func(error) error) error {
	for {
		k, err := r.Next()
		var unsupported rdb.Unsupported
		switch {
		case ctx.Err() != nil:
			return errInterrupted
		case err == io.EOF:
			i.backupOf = r.MaxMemory
			if len(r.Modules) > 0 && !i.checking {
				i.Warn("paxoskv has no modules: what %q keep outside of keys is left out",
					r.Modules)
			}
			return nil
		case err == nil:
			err = i.put(&k)
		case !errors.As(err, &unsupported):
			return explain(err)
		case unsupported.What == "functions":
			err = i.skip(err)
		default:
			err = i.skipKey(&k, err)
		}
		if err != nil {
			return err
		}
		i.keys++
		if i.keys%64 == 0 && i.isDue() {
			i.printf("%s %s, %s", i.verb(), count(i.keys, "key"), megabytes(r.Offset()))
		}
	}
}

func (i *importer) verb() string {
	if i.checking {
		return "checked"
	}
	return "copied"
}

// put gives a key its value and its expiry time.
func (i *importer) put(k *rdb.Key) error {
	if k.Deadline != 0 && !i.holding && k.Deadline <= time.Now().UnixMilli() {
		i.expired++
		return nil
	}
	if i.Add && i.checking {
		if err := i.lookUp(k); err != nil {
			return err
		}
	} else if i.duplicates.has(key{k.Database, k.Name}) {
		return i.skipKey(k,
			fmt.Errorf("%s: the store already has it, and keeps its value", k.Where()))
	}
	if err := i.weigh(k); err != nil {
		return i.skipKey(k, err)
	}
	i.warnOfHyperLogLog(k, string(k.Text[:min(len(k.Text), hyperLogLogHeader)]))
	first, more := split(k.Name, k.Value)
	payload := first.Text
	if k.Kind != "string" {
		payload = rdb.Dump(&first)
	}
	if err := i.checkBudget(k, len(payload)); err != nil {
		return i.skipKey(k, err)
	}
	deadline := "0"
	switch {
	case k.Deadline == 0:
	case len(more) == 0:
		deadline = i.deadline(k.Deadline)
	default: // set it last, or the key might expire between two commands
		more = append(more, []string{"PEXPIREAT", k.Name, i.deadline(k.Deadline)})
	}
	create := creation(k, string(payload), deadline)
	return i.add(origin{create[0], k.Database, k.Name}, append([][]string{create}, more...)...)
}

// creation returns the command that replaces a key. A deadline of "0" is none. A string needs no
// RESTORE, which costs both sides an encoding and a checksum.
func creation(k *rdb.Key, payload, deadline string) []string {
	switch {
	case k.Kind != "string":
		return []string{"RESTORE", k.Name, deadline, payload, "REPLACE", "ABSTTL"}
	case deadline == "0":
		return []string{"SET", k.Name, payload}
	}
	return []string{"SET", k.Name, payload, "PXAT", deadline}
}

// hyperLogLogHeader is the size of "HYLL", an encoding of 0 or 1, padding and a cached count.
const hyperLogLogHeader = 16

// warnOfHyperLogLog warns of the first string that is a HyperLogLog, and counts the others.
func (i *importer) warnOfHyperLogLog(k *rdb.Key, text string) {
	if i.checking || len(text) < hyperLogLogHeader || text[:4] != "HYLL" || text[4] > 1 {
		return
	}
	i.hyperLogLogs++
	if i.hyperLogLogs == 1 {
		i.Warn("%s is a HyperLogLog: paxoskv keeps and exports such keys as strings, but has no "+
			"PFCOUNT or PFADD", k.Where())
	}
}

// chunkBytes is the approximate size of the chunks of a large value. A value may exceed the store's
// command size limit, and a large command stalls other clients.
const chunkBytes = 256 << 10

// split returns the beginning of a value, and commands that add the rest to it.
func split(key string, v rdb.Value) (first rdb.Value, more [][]string) {
	switch v.Kind {
	case "string":
		n := min(len(v.Text), chunkBytes)
		// The end goes first, so the store allocates the string once.
		for to := len(v.Text); to > n; to -= chunkBytes {
			from := max(to-chunkBytes, n)
			part := string(v.Text[from:to])
			more = append(more, []string{"SETRANGE", key, strconv.Itoa(from), part})
		}
		v.Text = v.Text[:n]
		return v, more
	case "stream":
		v.Stream, more = splitStream(key, *v.Stream)
		return v, more
	}
	step := 1
	if v.Kind == "hash" {
		step = 2
	}
	n := chunk(v.Elements, step)
	for from := n; from < len(v.Elements); {
		args := []string{adders[v.Kind], key}
		for to := from + chunk(v.Elements[from:], step); from < to; from++ {
			if v.Kind == "zset" {
				args = append(args, strconv.FormatFloat(v.Scores[from], 'g', -1, 64))
			}
			args = append(args, v.Elements[from])
		}
		more = append(more, args)
	}
	v.Elements = v.Elements[:n]
	return v, more
}

var adders = map[string]string{"list": "RPUSH", "set": "SADD", "hash": "HSET", "zset": "ZADD"}

// chunk returns the number of elements in the next chunk: a positive multiple of step.
func chunk(elements []string, step int) (n int) {
	for size := 0; n < len(elements); n += step {
		size += weight(elements[n : n+step])
		if size > chunkBytes && n > 0 || 2*(n+step) > maxForced-2 { // a member has a score too
			break
		}
	}
	return n
}

// weight returns about how many bytes some elements take in a command.
func weight(elements []string) (sum int) {
	for _, element := range elements {
		sum += len(element) + 16
	}
	return sum
}

// splitStream keeps all groups in the first chunk, since no command can make a deleted entry
// pending.
func splitStream(key string, s rdb.Stream) (first *rdb.Stream, more [][]string) {
	n := 0
	for size := 0; n < len(s.Entries); n++ {
		size += weight(s.Entries[n].Fields)
		if size > chunkBytes && n > 0 {
			break
		}
	}
	if n == len(s.Entries) {
		return &s, nil
	}
	for _, e := range s.Entries[n:] {
		more = append(more, append([]string{"XADD", key, e.ID.String()}, e.Fields...))
	}
	more = append(more, []string{"XSETID", key, s.Last.String(),
		"ENTRIESADDED", strconv.FormatUint(s.Added, 10)})
	return &rdb.Stream{Entries: s.Entries[:n], Last: s.Entries[n-1].ID, Added: uint64(n),
		MaxDeleted: s.MaxDeleted, Groups: s.Groups}, more
}

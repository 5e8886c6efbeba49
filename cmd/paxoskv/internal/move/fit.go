package move

import (
	"bytes"
	"fmt"
	"strconv"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/rdb"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/replica"
)

// The validation pass counts the source as maxmemory will, so one that is too large deletes
// nothing. But a store stops only above its limit, so its own backup may not fit below it. Such a
// source is sent through a script that maxmemory does not stop.

// room compares a source with the memory of the store.
type room struct {
	limit, used int64  // maxmemory, or 0, and used_memory before the import
	level       uint32 // the store's feature level, which decides how it counts
	backupOf    int64  // the maxmemory of the store that wrote the source, or 0

	need  int64 // of all keys
	stale int64 // the part of need whose keys have expired
	last  int64 // the part that the last command may add above the limit

	trial   *store.Store // runs the commands of an append-only file, or is nil
	wide    bool         // a command has too many arguments for forceScript
	forcing bool
}

const (
	// forceScript runs a command even in a full store, from feature level 6 on.
	forceScript = "#!lua flags=allow-oom\nreturn redis.pcall(unpack(ARGV))"
	// maxForced is how many arguments it takes.
	maxForced = 7900
	// maxOvershoot is the most that a command, script or transaction has ever added to a store.
	maxOvershoot = 640 << 20
)

// askRoom reads the store's limit.
func (i *importer) askRoom() error {
	info, err := i.target.info("memory")
	i.limit, _ = strconv.ParseInt(info["maxmemory"], 10, 64)
	i.used, _ = strconv.ParseInt(info["used_memory"], 10, 64)
	i.level = 6 // a server that does not tell has no higher one
	if level, err := strconv.ParseUint(info["paxoskv_level"], 10, 32); err == nil {
		i.level = uint32(min(level, store.Level))
	}
	return err
}

// weigh counts a key in the validation pass. It fails if the store would refuse the value.
func (i *importer) weigh(k *rdb.Key) error {
	atStake := i.limit > 0 || i.replaces || i.Add
	if !i.checking || i.trial != nil || !atStake {
		return nil
	}
	size, err := store.Footprint(k, i.level)
	if err != nil {
		return fmt.Errorf("the store refuses %v: %w", origin{"RESTORE", k.Database, k.Name}, err)
	}
	i.need, i.last = i.need+int64(size), int64(min(size, i.maxCommand))
	if k.Deadline != 0 && k.Deadline <= time.Now().UnixMilli() {
		i.stale += int64(size)
	}
	return nil
}

// isSized reports whether maxmemory bounds the store's commands.
func (i *importer) isSized() bool { return i.limit > 0 && i.level >= feature.SizedBudget }

// restoreCopies is about how many times its payload the budget charges for a RESTORE.
const restoreCopies = 3

// checkBudget fails in the validation pass if the store's memory budget would refuse a key, which
// has been weighed. payload is the size of its first part.
func (i *importer) checkBudget(k *rdb.Key, payload int) error {
	if !i.checking || !i.isSized() {
		return nil
	}
	used := int(i.need) - len(k.Text)
	if i.Add {
		used += int(i.used)
	}
	need := max(len(k.Text)+2*chunkBytes, restoreCopies*payload)
	if budget := store.MemoryBudget(uint64(i.limit), used); need > budget {
		return fmt.Errorf("%s needs %s at once, and the store's maxmemory of %s leaves a command "+
			"%s: raise that, with --max-memory or CONFIG SET", k.Where(), megabytes(int64(need)),
			megabytes(i.limit), megabytes(int64(budget)))
	}
	return nil
}

// try runs a command in the trial store. Only that tells how much memory commands need.
func (i *importer) try(from origin, args []string) error {
	i.need, i.last = max(i.need, int64(i.trial.Bytes())), 0
	if i.need > max(i.limit, i.used) {
		return i.errTooLarge("at least")
	}
	r := store.Request{Protocol: 2, Database: from.database,
		Wall: time.Duration(time.Now().UnixNano()), Commands: [][][]byte{asBytes(args)}}
	result := i.trial.Apply(replica.Command{Data: r.Append(nil), Level: i.level})
	if text, refused := bytes.CutPrefix(result[1:], []byte("-")); refused {
		return i.skip(fmt.Errorf("the store refuses %v: %s", from, bytes.TrimSpace(text)))
	}
	return nil
}

// admit decides after the validation pass whether the source fits, and whether it needs force. With
// mayExceed, it may be as large as a store with this limit has been.
func (i *importer) admit(mayExceed bool) error {
	if i.limit == 0 || i.need+i.used <= i.limit { // FLUSHALL leaves the scripts
		return nil
	}
	_, err := i.target.do("EVAL", forceScript, "0", "PING")
	if err != nil && !says(err, "") {
		return err
	}
	i.forcing = err == nil
	allowed := i.limit + i.last
	if mayExceed && i.forcing && !i.wide {
		allowed = max(allowed, i.used)
		if 0 < i.backupOf && i.backupOf <= i.limit {
			allowed = max(allowed, i.limit+maxOvershoot)
		}
		if i.isSized() {
			allowed = min(allowed, int64(store.MaxDataBytes(uint64(i.limit))))
		}
	}
	if i.need > allowed {
		return i.errTooLarge("about")
	}
	if i.need > i.limit {
		i.Warn("the keys take more than the store's maxmemory of %s: it will refuse more data "+
			"until some are deleted", megabytes(i.limit))
	}
	return nil
}

func (i *importer) errTooLarge(how string) error {
	return fmt.Errorf("the keys take %s %s in the store, and its maxmemory is %s: raise that, "+
		"with --max-memory or CONFIG SET", how, megabytes(i.need), megabytes(i.limit))
}

// forced returns a command as it is sent to the store.
func (i *importer) forced(args []string) []string {
	if !i.forcing || len(args) > maxForced {
		return args
	}
	if command := store.Lookup([]byte(args[0])); command.Flags&store.MayGrow == 0 {
		return args
	}
	return append([]string{"EVAL", forceScript, "0"}, args...)
}

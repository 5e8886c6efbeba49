package move

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"wirepaxos/cmd/paxoskv/internal/rdb"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/resp"
)

// readWhole appends the next command or complete transaction, with names in upper case.
func readWhole(in *resp.Reader, to [][]string) ([][]string, error) {
	before := len(to)
	for open := false; ; {
		args, err := in.Command()
		if err == io.EOF && open {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return to[:before], err
		}
		args[0] = strings.ToUpper(args[0])
		if args[0] == "MULTI" || args[0] == "EXEC" {
			open = args[0] == "MULTI"
		} else {
			to = append(to, args)
		}
		if !open {
			return to, nil
		}
	}
}

// isWrite reports whether a replicated command modifies keys.
func isWrite(args []string) bool {
	switch args[0] {
	case "PING", "REPLCONF", "SELECT", "PUBLISH", "SPUBLISH":
		return false
	case "CLUSTER": // Valkey replicates SETSLOT; lastCheck notices a slot that has moved
		return false
	}
	return true
}

// replay applies the source's commands to the store.
func (i *importer) replay(commands [][]string) (err error) {
	for _, args := range commands {
		if args[0] == "SELECT" && len(args) == 2 {
			i.database, err = strconv.Atoi(args[1])
			if err != nil {
				return fmt.Errorf("the source selects the database %.40q", args[1])
			}
		} else if isWrite(args) {
			i.commands++
			for _, older := range downgrade(args) {
				if err := i.write(args[0], older); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// write sends a translated command. name is the original command's name.
func (i *importer) write(name string, args []string) error {
	from := origin{command: name, database: i.database}
	if name == "FLUSHALL" || name == "SWAPDB" { // the store may lack the selected database
		from.database = 0
	}
	command, err := store.Check(shape(args))
	if command != nil && command.First > 1 && command.First < len(args) {
		from.key = args[command.First]
	} else if args[0] == "EVAL" && len(args) > 3 {
		from.key = args[3]
	} else if args[0] == "XGROUP" && len(args) > 2 {
		from.key = args[2]
	} else if len(args) > 1 {
		from.key = args[1]
	}
	switch {
	case args[0] == "HSETEX":
		return i.skipWrite(from, args,
			fmt.Errorf("%v: paxoskv has no fields of hashes that expire", from))
	case store.Lookup([]byte(args[0])) == nil:
		return i.skipWrite(from, args, fmt.Errorf("%v: paxoskv has no such command", from))
	case err != nil:
		return i.skipWrite(from, args, fmt.Errorf("%v: %w", from, err))
	case args[0] == "RESTORE":
		return i.restore(from, args)
	case args[0] == "SET":
		i.warnOfHyperLogLog(&rdb.Key{Database: from.database, Name: from.key}, args[2])
	}
	i.edits = true
	return i.add(from, i.translate(args))
}

// shape returns a command with the same name and as many arguments.
func shape(args []string) [][]byte {
	same := make([][]byte, len(args))
	same[0] = []byte(args[0])
	return same
}

// restore decodes a RESTORE and imports its value with put, which splits values that are too large.
func (i *importer) restore(from origin, args []string) (err error) {
	k := rdb.Key{Database: from.database, Name: from.key}
	k.Value, err = rdb.UndumpAny([]byte(args[3]))
	if err != nil {
		return i.skipWrite(from, args, fmt.Errorf("%v: %w", from, err))
	}
	unit := "PX"
	for _, option := range args[4:] {
		if strings.EqualFold(option, "ABSTTL") {
			unit = "PXAT"
		}
	}
	if args[2] != "0" {
		k.Deadline, _ = absolute(unit, args[2])
	}
	return i.put(&k)
}

// units maps a command to the SET option with the same time unit.
var units = map[string]string{"EXPIRE": "EX", "PEXPIRE": "PX", "EXPIREAT": "EXAT",
	"PEXPIREAT": "PXAT", "SETEX": "EX", "PSETEX": "PX"}

// absolute converts a SET time option to Unix milliseconds. Only servers before Redis 7 replicate
// relative times.
func absolute(option, number string) (at int64, ok bool) {
	at, err := strconv.ParseInt(number, 10, 64)
	switch strings.ToUpper(option) {
	case "EX":
		at = at*1000 + time.Now().UnixMilli()
	case "PX":
		at += time.Now().UnixMilli()
	case "EXAT":
		at *= 1000
	case "PXAT":
	default:
		return 0, false
	}
	return at, err == nil
}

// translate adapts a command for the store. Only effective commands are replicated, so conditions
// can be dropped.
func (i *importer) translate(args []string) []string {
	switch name := args[0]; name {
	case "EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT":
		if at, ok := absolute(units[name], args[2]); ok {
			return []string{"PEXPIREAT", args[1], i.deadline(at)}
		}
	case "SETEX", "PSETEX":
		return i.translateSet([]string{"SET", args[1], args[3], units[name], args[2]})
	case "SET":
		return i.translateSet(args)
	}
	return args
}

func (i *importer) translateSet(args []string) []string {
	set := args[:3:3]
	for n := 3; n < len(args); n++ {
		option := strings.ToUpper(args[n])
		if option == "KEEPTTL" {
			set = append(set, option)
		} else if n+1 == len(args) {
			break
		} else if at, ok := absolute(option, args[n+1]); ok {
			set = append(set, "PXAT", i.deadline(at))
		} else if strings.HasPrefix(option, "IF") { // as IFEQ: a value follows
			n++
		}
	}
	return set
}

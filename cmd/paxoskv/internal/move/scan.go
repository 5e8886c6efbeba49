package move

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"wirepaxos/internal/resp"
)

// scanCount is about how many values the source has in its output buffer at once.
const scanCount = "200"

// scanner writes the keys of a server as an append-only file of RESTORE commands.
type scanner struct {
	*importer
	source *link
	expiry string // the command that asks for an expiry time
	read   int64  // keys
}

// fromScan copies a server that forbids replication, with SCAN and DUMP. See load for note.
func (i *importer) fromScan(ctx context.Context, note string) error {
	source, err := i.Source.dial(ctx, nil)
	if err != nil {
		return err
	}
	defer source.Close()
	defer context.AfterFunc(ctx, func() { source.Close() })()
	_, _ = source.do("READONLY") // or a replica in cluster mode would redirect every read
	s := scanner{importer: i, source: source, expiry: "PEXPIRETIME"}
	if _, err := source.do(s.expiry, ""); err != nil { // before Redis 7
		s.expiry = "PTTL"
	}
	before := s.changes()
	f, err := spool(source.name, s.databases)
	if err != nil {
		return err
	}
	defer f.Close()
	if after := s.changes(); after != before && after > 0 {
		wrote := "clients wrote to " + source.name + " during the copy, which may lack those writes"
		if !i.Once {
			return fmt.Errorf("%s: stop them, or take such a copy with --once", wrote)
		}
		i.Warn("%s", wrote)
	}
	return i.load(ctx, []file{f}, note)
}

// changes returns the source's count of writes since it last saved, or 0 if it does not tell.
func (s *scanner) changes() int {
	info, _ := s.source.info("persistence")
	n, _ := strconv.Atoi(info["rdb_changes_since_last_save"])
	return n
}

func (s *scanner) databases(out io.Writer) error {
	used, err := s.source.info("keyspace")
	if err != nil {
		return err
	}
	if err := s.scan(out, "0"); err != nil { // some hosted servers have no SELECT
		return err
	}
	for name := range used {
		if number, ok := strings.CutPrefix(name, "db"); ok && number != "0" {
			if _, err := s.source.do("SELECT", number); err != nil {
				return err
			}
			if err := s.scan(out, number); err != nil {
				return err
			}
		}
	}
	return nil
}

// scan writes the keys of the selected database.
func (s *scanner) scan(out io.Writer, database string) error {
	_, _ = out.Write(resp.Append(nil, "SELECT", database)) // spool reports an error
	for cursor := "0"; ; {
		reply, err := s.source.do("SCAN", cursor, "COUNT", scanCount)
		page, _ := reply.([]any)
		if err != nil {
			return err
		} else if len(page) != 2 {
			return fmt.Errorf("%s answers SCAN with %.80q", s.source.name, fmt.Sprint(reply))
		}
		cursor = fmt.Sprint(page[0])
		keys, _ := page[1].([]any)
		if err := s.dump(out, keys); err != nil || cursor == "0" {
			return err
		}
		if s.isDue() {
			s.printf("read %s", count(s.read, "key"))
		}
	}
}

// dump writes the given keys, skipping those that no longer exist.
func (s *scanner) dump(out io.Writer, keys []any) error {
	var b []byte
	for _, key := range keys {
		b = resp.Append(resp.Append(b, s.expiry, fmt.Sprint(key)), "DUMP", fmt.Sprint(key))
	}
	_, _ = s.source.Write(b) // the replies show an error
	for _, key := range keys {
		expiry, err := s.source.reply(s.expiry)
		if err != nil {
			return err
		}
		at, _ := expiry.(int64) // -1: never; -2: the key is gone
		if at >= 0 && s.expiry == "PTTL" {
			at += time.Now().UnixMilli()
		}
		reply, err := s.source.reply("DUMP")
		if payload, ok := reply.(string); ok && at != -2 {
			s.read++
			_, err = out.Write(resp.Append(b[:0], "RESTORE", fmt.Sprint(key),
				fmt.Sprint(max(at, 0)), payload, "ABSTTL"))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

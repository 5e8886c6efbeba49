package redistest

import (
	"crypto/sha1"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Keys has the type, the expiry time and the value of each key, by database and name.
type Keys map[string]string

// Describe returns all keys of a server that nobody writes to. It leaves out some fields of XINFO
// STREAM. The client is in database 0 afterwards.
func (c *Client) Describe(without ...string) Keys {
	c.t.Helper()
	without = append(without, "radix-tree-keys", "radix-tree-nodes")
	all := Keys{}
	for database := 15; database >= 0; database-- {
		c.Must(fmt.Sprint("SELECT ", database))
		for cursor := ""; cursor != "0"; {
			found := c.Must("SCAN 0" + cursor + " COUNT 2000").([]any)
			cursor = found[0].(string)
			var first, second [][]string
			for _, key := range found[1].([]any) {
				first = append(first, []string{"TYPE", key.(string)},
					[]string{"PEXPIRETIME", key.(string)})
			}
			about := c.MustPipe(first...)
			for i := 0; i < len(first); i += 2 {
				second = append(second, read(about[i].(string), first[i][1]))
			}
			for i, reply := range c.MustPipe(second...) {
				kind := about[2*i].(string)
				text := canonical(kind, reply, without)
				if len(text) > 1000 {
					text = fmt.Sprintf("%.200s… %x", text, sha1.Sum([]byte(text)))
				}
				all[fmt.Sprintf("%d %q", database, first[2*i][1])] = fmt.Sprint(kind, " until ",
					about[2*i+1], ": ", text)
			}
		}
	}
	return all
}

// read returns the command that shows a whole value.
func read(kind, key string) []string {
	switch kind {
	case "list":
		return []string{"LRANGE", key, "0", "-1"}
	case "set":
		return []string{"SMEMBERS", key}
	case "zset":
		return []string{"ZRANGE", key, "0", "-1", "WITHSCORES"}
	case "hash":
		return []string{"HGETALL", key}
	case "stream":
		return []string{"XINFO", "STREAM", key, "FULL", "COUNT", "0"}
	}
	return []string{"GET", key}
}

// canonical writes the reply to read so that it is the same for the same value.
func canonical(kind string, reply any, without []string) string {
	items, ok := reply.([]any)
	if !ok {
		if text, ok := reply.(string); ok {
			return strconv.Quote(text)
		}
		return fmt.Sprint(reply)
	}
	var texts []string
	for i := 0; i < len(items); i++ {
		text := canonical(kind, items[i], without)
		switch name, _ := items[i].(string); {
		case kind == "stream" && slices.Contains(without, name):
			i++
			continue
		case kind == "hash":
			i++
			text += "=" + canonical(kind, items[i], nil)
		case kind == "zset" && i%2 == 1:
			score, _ := strconv.ParseFloat(name, 64)
			text = fmt.Sprint(score)
		}
		texts = append(texts, text)
	}
	if kind == "set" || kind == "hash" {
		slices.Sort(texts)
	}
	return "[" + strings.Join(texts, " ") + "]"
}

// Has fails the test unless the server has these keys and no others. See Describe.
func (c *Client) Has(want Keys, without ...string) {
	c.t.Helper()
	got, wrong := c.Describe(without...), 0
	for key, value := range want {
		if got[key] != value {
			wrong++
			if wrong <= 3 {
				c.t.Errorf("key %s:\n got %s\nwant %s", key, got[key], value)
			}
		}
	}
	if wrong > 0 || len(got) != len(want) {
		c.t.Fatalf("%d keys, want %d, of which %d differ", len(got), len(want), wrong)
	}
}

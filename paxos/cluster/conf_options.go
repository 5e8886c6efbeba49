package cluster

import (
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// confIgnored has the options of the two systems without an effect here, and the reason.
var confIgnored = map[string]string{
	"proposer-preexec-window": "phase 1 covers all instances at once",
	"learner-catch-up":        "a learner always catches up by snapshot transfer",
	"tcp-nodelay":             "there is no TCP",
	"acceptor-trash-files":    "acceptors never delete their promises",
	"lmdb-sync":               "there is no LMDB",
	"lmdb-env-path":           "there is no LMDB",
	"lmdb-mapsize":            "there is no LMDB",

	// Of older releases of libpaxos.
	"learner-catchup": "a learner always catches up by snapshot transfer",
	"bdb-sync":        noBerkeleyDB,
	"bdb-cachesize":   noBerkeleyDB,
	"bdb-env-path":    noBerkeleyDB,
	"bdb-db-filename": noBerkeleyDB,
	"bdb-trash-files": noBerkeleyDB,
}

const noBerkeleyDB = "there is no Berkeley DB, and only storage-backend selects a log on disk"

// readOption reads an option. Validate checks the value.
func (c *confReader) readOption(key string, values []string) error {
	name := strings.ReplaceAll(key, "_", "-")
	if reason, ok := confIgnored[name]; ok {
		c.warn("%s has no effect here: %s", key, reason)
		return nil
	}
	value := strings.ToLower(strings.Join(values, " "))
	switch name {
	case "verbosity":
		c.f.Verbosity, c.f.lines["verbosity"] = value, c.line
	case "storage-backend", "stable-storage-backend": // the second is a fork's
		if isConfDisk(value) {
			c.warn("%s %s stands for storage = %q, a log in the state directory: an existing "+
				"database is not read", key, value, StorageWAL)
			value = string(StorageWAL)
		} else if s := Storage(value); s != StorageMemory && s != StorageWAL {
			return fmt.Errorf("%s %q is not allowed: write memory, or lmdb for a log on disk", key,
				value)
		}
		c.f.Storage, c.f.lines["storage"] = Storage(value), c.line
	case "proposer-timeout": // the proposer sends again after that time
		seconds, err := strconv.ParseUint(value, 10, 12)
		if err != nil || seconds == 0 || seconds > 3600 {
			return fmt.Errorf("proposer-timeout %q is not allowed: write 1 to 3600 seconds", value)
		}
		c.f.Timing.Retry, c.f.lines["timing.retry"] = time.Duration(seconds)*time.Second, c.line
	default:
		return c.readUnknown(key, name, values)
	}
	return nil
}

// confMembership matches the names of options that may change the quorums or the members.
var confMembership = regexp.MustCompile(`quor|majorit|member|weight|witness|^q-?\d|` +
	`\b(group\d*|cluster|include|(acceptor|proposer|replica|node|peer|server|voter)(s|-?count))\b`)

var confOptionName = regexp.MustCompile(`^[a-z][a-z0-9.-]*$`)

// readUnknown warns of the option of a fork or of another release, or refuses it if ignoring it may
// do harm. name is key with dashes for underscores.
func (c *confReader) readUnknown(key, name string, values []string) error {
	near := confNearMiss(name)
	switch {
	case slices.Contains([]string{"learner", "l", "client", "c"}, name):
		return fmt.Errorf("%q names a learner or a client, which a paxos.conf cannot do here: "+
			"take the line out, and add the node with --node ROLE@ADDRESS on all machines", key)
	case near != "":
		return fmt.Errorf("%q is neither a role nor an option of paxos.conf: write %s, or take it "+
			"out", key, near)
	case !confOptionName.MatchString(name) || len(values) == 0:
		return fmt.Errorf("%q is neither a role nor an option with a value: take the line out, or "+
			"begin it with \"#\"", key)
	case confMembership.MatchString(name) || slices.ContainsFunc(values, isConfAddress):
		return fmt.Errorf("%q is unknown, and may change the quorums or the members: take it out "+
			"if a majority of the listed acceptors is to decide", key)
	case slices.ContainsFunc(values, isConfDisk):
		return fmt.Errorf("%q is unknown, and seems to ask for acceptors on disk: write "+
			"storage-backend lmdb", key)
	}
	c.warn("%s has no effect here: the option is unknown", key)
	return nil
}

func isConfAddress(word string) bool {
	_, noMAC := ParseMAC(word)
	_, noIP := netip.ParseAddr(word)
	_, noPort := netip.ParseAddrPort(word)
	return noMAC == nil || noIP == nil || noPort == nil
}

// isConfDisk reports whether a word names one of libpaxos's storage backends on disk.
func isConfDisk(word string) bool {
	return strings.EqualFold(word, "lmdb") || strings.EqualFold(word, "bdb")
}

// confNearMiss returns the known word that is closest to name, or "" if none is within two edits.
func confNearMiss(name string) (near string) {
	limit := 2
	for _, word := range append(slices.Sorted(maps.Keys(confIgnored)), "acceptor", "proposer",
		"replica", "verbosity", "storage-backend", "stable-storage-backend", "proposer-timeout") {
		if len(name) > len(word)+limit {
			continue
		}
		if edits := editDistance(name, word); edits <= limit {
			near, limit = word, edits-1
		}
	}
	return near
}

// editDistance returns the Levenshtein distance in bytes.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0]++
		for j := range len(b) {
			if a[i] != b[j] {
				diagonal++
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}

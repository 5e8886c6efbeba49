package store

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// The server answers CONFIG. It submits a CONFIG SET with the settings that can change, so they
// hold for all replicas.
var settingCommands = []commandRow{
	{"config", -2, 0, 0, 0, 0, configure},
	{"memory", -2, Reads, 0, 0, 0, memorySubcommands.run},
}

var memorySubcommands = subcommands{sub("usage", -3, 0, memoryUsage,
	"<key> [SAMPLES <n>]: the bytes that a key counts towards maxmemory.")}

// memoryArities includes the subcommands that only Redis has. In a transaction they fail alone.
func memoryArities() arities {
	a := memorySubcommands.arities()
	for _, name := range []string{"doctor", "malloc-stats", "purge", "stats"} {
		a[name] = 2
	}
	return a
}

// Settings are what CONFIG SET has changed.
type Settings struct {
	Events       Events // notify-keyspace-events
	maxMemory    uint64
	hasMaxMemory bool
}

// Settings returns the current settings.
//
//go:noinline
func (store *Store) Settings() Settings {
	s := datasetOf(store)
	return s.settings
}

// MaxMemory returns the effective limit. CONFIG SET overrides Request.MaxMemory.
func (s *Settings) MaxMemory(ofRequest uint64) uint64 {
	if s.hasMaxMemory {
		return s.maxMemory
	}
	return ofRequest
}

// CanSet reports whether CONFIG SET can change a setting, named in lower case.
func CanSet(name string) bool { return name == "maxmemory" || name == "notify-keyspace-events" }

// ErrSetting is Redis's error for a setting that was not changed.
func ErrSetting(name []byte, why error) error {
	return fmt.Errorf("ERR CONFIG SET failed (possibly related to argument '%.128s') - %w",
		name, why)
}

// configure changes all settings or none.
func configure(c *call) (err error) {
	if c.inScript {
		return errScriptRefused
	}
	// A client's CONFİG is this command too, but has not passed the server's checks.
	if len(c.args)%2 != 0 || !isWord(c.args[0], "config") || !isWord(c.args[1], "set") {
		return errSyntax
	}
	new := c.settings
	for rest := c.args[2:]; len(rest) > 0; rest = rest[2:] {
		switch {
		case isWord(rest[0], "maxmemory"):
			new.hasMaxMemory = true
			new.maxMemory, err = ParseMemory(string(rest[1]))
		case isWord(rest[0], "notify-keyspace-events"):
			new.Events, err = parseEvents(rest[1])
		default:
			err = errSyntax
		}
		if err != nil {
			return ErrSetting(rest[0], err)
		}
	}
	c.settings = new
	c.out.Simple("OK")
	return nil
}

var memoryUnits = map[string]uint64{"": 1, "b": 1, "k": 1e3, "kb": 1 << 10, "m": 1e6, "mb": 1 << 20,
	"g": 1e9, "gb": 1 << 30}

// ParseMemory reads a size as CONFIG SET does, such as 100mb.
func ParseMemory(text string) (uint64, error) {
	unit := strings.TrimLeft(text, "0123456789")
	n, err := strconv.ParseUint(strings.TrimSuffix(text, unit), 10, 64)
	scale := memoryUnits[strings.ToLower(unit)]
	if err != nil || scale == 0 || n > math.MaxInt64/scale {
		return 0, errors.New("argument must be a memory value")
	}
	return n * scale, nil
}

func (s *Settings) save(w *encoder) {
	w.number(uint64(s.Events))
	if s.hasMaxMemory {
		w.number(s.maxMemory + 1)
	} else {
		w.number(0)
	}
}

func loadSettings(d *decoder) (s Settings) {
	s.Events = Events(d.number())
	if n := d.number(); n > 0 {
		s.maxMemory, s.hasMaxMemory = n-1, true
	}
	return s
}

// NextExpiry returns the replicated clock and the log time at which the next key expires. isOn
// reports whether the "expired" notification is enabled.
func (store *Store) NextExpiry() (now, at time.Duration, isOn bool) {
	s := datasetOf(store)
	const far = math.MaxInt64 / int64(time.Millisecond)
	first := far
	for i := range s.databases {
		if all := s.databases[i].deadlines; all.Len() > 0 {
			next, _ := all.Min()
			first = min(first-1, next.deadline) + 1 // see lastExpired
		}
	}
	on := s.settings.Events
	return s.now, time.Duration(first) * time.Millisecond,
		on&ofExpiry != 0 && on&(toKeyspace|toKeyevent) != 0
}

// memoryUsage implements MEMORY USAGE. It ignores SAMPLES, since each key's size is kept current.
func memoryUsage(c *call) error {
	for rest := c.args[3:]; len(rest) > 0; rest = rest[2:] {
		if len(rest) < 2 || !isWord(rest[0], "samples") {
			return errSyntax
		}
		if n, err := parseInt(rest[1]); err != nil {
			return err
		} else if n < 0 {
			return errSyntax
		}
	}
	if s := c.slot(c.args[2]); s.exists() {
		c.out.Int(int64(countedAt(c.level, s.counted(), s.saving())))
	} else {
		c.out.Null()
	}
	return nil
}

package store

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

var expiryCommands = []commandRow{
	{"expire", -3, Writes | Fast, 1, 1, 1, expireIn(1000, false)},
	{"expireat", -3, Writes | Fast, 1, 1, 1, expireIn(1000, true)},
	{"expiretime", 2, Reads | Fast, 1, 1, 1, timeLeft(1000, true)},
	{"persist", 2, Writes | Fast, 1, 1, 1, persist},
	{"pexpire", -3, Writes | Fast, 1, 1, 1, expireIn(1, false)},
	{"pexpireat", -3, Writes | Fast, 1, 1, 1, expireIn(1, true)},
	{"pexpiretime", 2, Reads | Fast, 1, 1, 1, timeLeft(1, true)},
	{"pttl", 2, Reads | Fast, 1, 1, 1, timeLeft(1, false)},
	{"ttl", 2, Reads | Fast, 1, 1, 1, timeLeft(1000, false)},
}

// expireConditions are the options of EXPIRE: when it has an effect.
type expireConditions struct{ none, some, later, earlier bool } // NX, XX, GT and LT

func parseExpireConditions(args [][]byte) (o expireConditions, err error) {
	for _, arg := range args {
		switch strings.ToLower(string(arg)) {
		case "nx":
			o.none = true
		case "xx":
			o.some = true
		case "gt":
			o.later = true
		case "lt":
			o.earlier = true
		default:
			return o, fmt.Errorf("ERR Unsupported option %s", arg)
		}
	}
	if o.none && (o.some || o.later || o.earlier) {
		return o, errors.New("ERR NX and XX, GT or LT options at the same time are not compatible")
	}
	if o.later && o.earlier {
		return o, errors.New("ERR GT and LT options at the same time are not compatible")
	}
	return o, nil
}

// hold reports whether the conditions allow changing an expiry time. It compares Unix times if
// byWall is set, and otherwise times of the replicated clock.
func (o *expireConditions) hold(from, to expiry, byWall bool) bool {
	old, new := from.deadline, to.deadline
	if byWall {
		old, new = from.unixMs, to.unixMs
	}
	isSet := old != 0
	return !(o.none && isSet || o.some && !isSet || o.later && (!isSet || new <= old) ||
		o.earlier && isSet && new >= old)
}

// expireIn returns the handler for an EXPIRE variant. Its argument counts units of unit
// milliseconds, from now or from the Unix epoch.
func expireIn(unit int64, absolute bool) func(c *call) error {
	return func(c *call) error {
		key := c.args[1]
		o, err := parseExpireConditions(c.args[3:])
		if err != nil {
			return err
		}
		at, err := parseInt(c.args[2])
		if err != nil {
			return err
		}
		if at > math.MaxInt64/unit || at < math.MinInt64/unit {
			return errExpireTime(c)
		}
		at *= unit
		if !absolute {
			if at > math.MaxInt64-c.wall() {
				return errExpireTime(c)
			}
			at += c.wall()
		}
		e := c.entry(key)
		byWall := absolute || c.level < feature.ExpireByClock
		if e == nil && at <= c.wall() && o.hold(expiry{}, c.expireAt(at), byWall) {
			c.voidReceipts(c.holdersOf(c.database, borrow(key)))
		}
		if e == nil || !o.hold(e.expiry, c.expireAt(at), byWall) {
			c.out.Bool(false)
			return nil
		}
		if at <= c.wall() {
			c.delete(key)
		} else {
			c.setExpiry(key, c.own(key, e), c.expireAt(at))
		}
		c.out.Bool(true)
		return nil
	}
}

func persist(c *call) error {
	e := c.entry(c.args[1])
	isSet := e != nil && e.deadline != 0
	if isSet {
		c.setExpiry(c.args[1], c.own(c.args[1], e), expiry{})
	}
	c.out.Bool(isSet)
	return nil
}

// timeLeft returns the handler for a TTL variant. It replies -2 for a missing key, and -1 for a key
// without an expiry time.
func timeLeft(unit int64, absolute bool) func(c *call) error {
	return func(c *call) error {
		e := c.entry(c.args[1])
		switch {
		case e == nil:
			c.out.Int(-2)
		case e.deadline == 0:
			c.out.Int(-1)
		case absolute:
			c.out.Int(e.unixMs/unit + e.unixMs%unit*2/unit)
		default:
			left := max(e.deadline-c.clockForTTL(), 0)
			c.out.Int(left/unit + left%unit*2/unit)
		}
		return nil
	}
}

package relay

import (
	"errors"
	"math"
	"strconv"
	"strings"

	"wirepaxos/paxos/delivery"
)

// The id of an entry is its position, a dash, and the id of its history. So an id of another
// cluster or run is noticed. In a client's id, 1 stands for any history.
//
// A log without a history has the ids POSITION-1. They are not POSITION-0, because to Redis 0-0 is
// the id before all others: nobody could read position 0 with XREAD.

func formatID(position, history uint64) string {
	return strconv.FormatUint(position, 10) + "-" + strconv.FormatUint(max(history, 1), 10)
}

const badID = "Invalid stream ID specified as stream command argument"

var errHistory = errors.New("HISTORY the id is of another cluster or run, whose entries are " +
	"gone: start over, as with XREAD from 0")

// bound is an end of a range.
type bound struct {
	position uint64
	history  uint64 // that the position counts in; 0: any
}

// parseBound parses POSITION or POSITION-N, where N defaults to rest. It returns the position of
// the first entry above that id, or with inclusive set, of the first one that is not below it.
func parseBound(text string, rest uint64, inclusive bool) (b bound, err error) {
	first, second, both := strings.Cut(text, "-")
	b.position, err = strconv.ParseUint(first, 10, 64)
	if err == nil && both {
		rest, err = strconv.ParseUint(second, 10, 64)
	}
	own := uint64(1) // the N of the entry at that position
	if rest >= delivery.MinHistory && rest < 2*delivery.MinHistory {
		own = rest&^3 | 2 // clients page by adding 1 to an id, or by subtracting it
		b.history = own
	}
	if rest > own || (rest == own && !inclusive) {
		b.position++
	}
	return b, err
}

// parseStart returns the first position of a range.
func parseStart(text string) (bound, error) {
	if text == "-" {
		return bound{}, nil
	}
	text, exclusive := strings.CutPrefix(text, "(")
	return parseBound(text, 0, !exclusive)
}

// parseEnd returns the exclusive end position of a range.
func parseEnd(text string) (bound, error) {
	if text == "+" {
		return bound{position: math.MaxUint64}, nil
	}
	text, exclusive := strings.CutPrefix(text, "(")
	return parseBound(text, math.MaxUint64, exclusive)
}

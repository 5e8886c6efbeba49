package store

import (
	"bytes"
	"errors"
	"math"
	"strconv"
)

// streamID names an entry of a stream: milliseconds since 1970, and a number among the entries of
// that millisecond.
type streamID struct{ ms, seq uint64 }

var highestID = streamID{math.MaxUint64, math.MaxUint64}

func (a streamID) less(b streamID) bool { return a.ms < b.ms || a.ms == b.ms && a.seq < b.seq }

// next returns the following id. After the highest comes 0-0.
func (a streamID) next() streamID {
	a.seq++
	if a.seq == 0 {
		a.ms++
	}
	return a
}

// previous is the opposite of next.
func (a streamID) previous() streamID {
	a.seq--
	if a.seq == math.MaxUint64 {
		a.ms--
	}
	return a
}

func (a streamID) append(b []byte) []byte {
	return strconv.AppendUint(append(strconv.AppendUint(b, a.ms, 10), '-'), a.seq, 10)
}

func (r *Replies) id(id streamID) {
	var text [41]byte
	r.Bulk(id.append(text[:0]))
}

func (w *encoder) id(id streamID) { w.number(id.ms); w.number(id.seq) }
func (d *decoder) id() streamID   { return streamID{d.number(), d.number()} }

var errStreamID = errors.New("ERR Invalid stream ID specified as stream command argument")

// parseID reads "ms-seq", or "ms", which stands for "ms-0".
func parseID(arg []byte) (streamID, error) { return parseIDOr(arg, 0) }

// parseIDOr is like parseID, with seq as the default sequence number.
func parseIDOr(arg []byte, seq uint64) (id streamID, err error) {
	before, after, hasBoth := bytes.Cut(arg, []byte("-"))
	id.seq = seq
	id.ms, err = parseIDPart(before)
	if err == nil && hasBoth {
		id.seq, err = parseIDPart(after)
	}
	if err != nil || len(arg) > 127 {
		return id, errStreamID
	}
	return id, nil
}

// parseIDPart reads a number as C does, which allows spaces and a plus before it.
func parseIDPart(b []byte) (uint64, error) {
	b = bytes.TrimPrefix(bytes.TrimLeft(b, " \t\n\v\f\r"), []byte("+"))
	return strconv.ParseUint(string(b), 10, 64)
}

// parseEdge is parseIDOr that also knows "-" and "+", the lowest id and the highest.
func parseEdge(arg []byte, seq uint64) (streamID, error) {
	switch string(arg) {
	case "-":
		return streamID{}, nil
	case "+":
		return highestID, nil
	}
	return parseIDOr(arg, seq)
}

// parseStart parses the first ID of a range. A leading "(" makes it exclusive.
func parseStart(arg []byte) (streamID, error) {
	if len(arg) < 2 || arg[0] != '(' {
		return parseEdge(arg, 0)
	}
	id, err := parseID(arg[1:])
	if err == nil && id == highestID {
		err = errors.New("ERR invalid start ID for the interval")
	}
	return id.next(), err
}

// parseEnd parses the last ID of a range. A leading "(" makes it exclusive.
func parseEnd(arg []byte) (streamID, error) {
	if len(arg) < 2 || arg[0] != '(' {
		return parseEdge(arg, math.MaxUint64)
	}
	id, err := parseIDOr(arg[1:], math.MaxUint64)
	if err == nil && id == (streamID{}) {
		err = errors.New("ERR invalid end ID for the interval")
	}
	return id.previous(), err
}

// parseIDs reads an id from each argument.
func parseIDs(args [][]byte) (ids []streamID, err error) {
	for _, arg := range args {
		id, err := parseID(arg)
		if err != nil {
			return ids, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// parseIDRange reads both ends of a range.
func parseIDRange(from, to []byte) (first, last streamID, err error) {
	first, err = parseStart(from)
	if err == nil {
		last, err = parseEnd(to)
	}
	return first, last, err
}

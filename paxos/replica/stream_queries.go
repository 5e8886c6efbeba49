package replica

import (
	"cmp"
	"slices"

	"wirepaxos/paxos/internal/shell/call"
)

// StreamQueries is the number of queries that a Stream can have open.
const StreamQueries = 64

// streamQueries are the queries of a Stream.
type streamQueries struct {
	open  int
	free  []*streamQuery // a stack
	ended []*streamQuery // their functions have yet to be called
}

// streamQuery is an open query. One of its functions is nil.
type streamQuery struct {
	call       call.Call
	plain      func(result []byte, err error)
	positioned func(result []byte, at EventPosition, err error)
}

// Query is Client.Query for a thread that polls. It copies the query, which the next Cycle or Flush
// sends. The result reflects every command whose done was called before, and queries have no order.
//
// It returns false and no error if StreamQueries are open. An error is ErrNotApplied: the query
// exceeds MaxQuery, or the stream has ended. Otherwise Cycle or Close calls done once. result is
// valid until done returns, which may call any method but Cycle, Drain and ForgetName. Once a
// stream has had its usual load, a query and a result that each fit a packet allocate nothing.
func (s *Stream) Query(query []byte, done func(result []byte, err error)) (taken bool, err error) {
	return s.startQuery(kindCommand, query, streamQuery{plain: done})
}

// QueryPosition is Query with the position of Client.QueryPosition, for Follow.
func (s *Stream) QueryPosition(query []byte,
	done func(result []byte, at EventPosition, err error)) (taken bool, err error) {
	return s.startQuery(kindPositioned, query, streamQuery{positioned: done})
}

func (s *Stream) startQuery(kind byte, query []byte, with streamQuery) (taken bool, err error) {
	switch {
	case s.cause != nil:
		return false, s.failure(ErrNotApplied)
	case len(query) > MaxQuery:
		return false, errTooLong(len(query), MaxQuery)
	case s.queries.open == StreamQueries:
		return false, nil
	}
	q := s.queries.take()
	with.call = call.Call{Owner: q, Kind: call.Query, Result: q.call.Result[:0],
		Data: append(append(q.call.Data[:0], kind), query...)}
	*q = with
	s.client.caller.Start(&q.call)
	s.unflushed++
	return true, nil
}

func (all *streamQueries) take() *streamQuery {
	all.open++
	last := len(all.free) - 1
	if last < 0 {
		return &streamQuery{}
	}
	q := all.free[last]
	all.free = all.free[:last]
	return q
}

// reportQueries calls the functions of the queries that have ended, and returns how many they are.
func (s *Stream) reportQueries() (reported int) {
	all := &s.queries
	for ; len(all.ended) > 0; reported++ {
		q := all.ended[0]
		all.ended = slices.Delete(all.ended, 0, 1)
		all.open--
		q.report(s)
		*q = streamQuery{call: call.Call{Data: keptOf(q.call.Data), Result: keptOf(q.call.Result)}}
		all.free = append(all.free, q)
	}
	return reported
}

// keptOf returns the memory that the next query may use.
func keptOf(b []byte) []byte {
	if cap(b) > maxKeptResult {
		return nil
	}
	return b
}

func (q *streamQuery) report(s *Stream) {
	var result []byte
	var at EventPosition
	var err error
	switch {
	case q.call.Status != call.Result:
		err = &Error{Outcome: ErrNotApplied, Cause: cmp.Or(causeOf(&q.call), s.cause)}
	case q.positioned != nil:
		result, at, err = cutPosition(q.call.Result)
	default:
		result = q.call.Result
	}
	if q.positioned != nil {
		q.positioned(result, at, err)
	} else if q.plain != nil {
		q.plain(result, err)
	}
}

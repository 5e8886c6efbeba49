package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"wirepaxos/paxos/internal/shell/call"
)

const (
	// MaxStreamName is the length of the longest ClientConfig.StreamName, in bytes.
	MaxStreamName = call.MaxName
	// MaxStreamNames is the number of names that a cluster keeps. With so many, a dial with a new
	// one fails: see Stream.ForgetName.
	MaxStreamNames = call.MaxNames
)

// ErrFenced ends a Stream once another one has dialled with its name. It learns that at its next
// command. None of the commands that get this error was applied.
var ErrFenced = errors.New("another stream has taken over its name")

var errNameForgotten = errors.New("the stream has given its name up")

// streamName is a Stream's part in its name.
type streamName struct {
	claim  *call.Claim // nil: the stream has no name
	forget call.Call
	waits  bool // for the claim, or for forget
	tag    [call.TagSize]byte
}

func checkName(name string, limit int) error {
	if len(name) > limit {
		return fmt.Errorf("StreamName has %d bytes: at most %d are taken", len(name), limit)
	}
	return nil
}

// claim takes over a name, unless that is "".
func (s *Stream) claim(ctx context.Context, name string) error {
	if name == "" {
		return nil
	}
	if err := checkName(name, s.client.caller.LongestName()); err != nil {
		return fmt.Errorf("%w with this cluster's max_value", err)
	}
	s.name = streamName{claim: s.client.caller.Claim(name), waits: true}
	err := s.Drain(ctx)
	switch {
	case s.cause != nil:
		return s.cause
	case err != nil:
		return fmt.Errorf("%w: the cluster has not given the stream its name: %s",
			context.Cause(ctx), cmp.Or(s.client.diagnosis(), "see `wirepaxos admin status`"))
	case !s.name.claim.Granted:
		return fmt.Errorf("the cluster has %d names of streams, and takes no more: dial one that "+
			"is out of use, and call ForgetName", MaxStreamNames)
	}
	return nil
}

// collect follows the end of the claim's call, or of forget.
func (n *streamName) collect(k *call.Call) {
	n.waits = k != &n.forget && !n.claim.Continue()
}

// encodeTag returns the end of a command's calls, which is valid until the next call. A stream
// without a name has none.
func (n *streamName) encodeTag(tag uint64) []byte {
	if n.claim == nil {
		return nil
	}
	return call.AppendTag(n.tag[:0], tag)
}

// LastTag returns the tag of the last command that was applied under the stream's name before
// DialStream returned. ok is false if there was none, or the stream has no name.
//
// The answer is final, whatever fails or restarts: no further command of an earlier stream of that
// name is ever applied. So the commands that followed this one may be offered again.
func (s *Stream) LastTag() (tag uint64, ok bool) {
	if s.name.claim == nil {
		return 0, false
	}
	return s.name.claim.Tag, s.name.claim.HasTag
}

// ForgetName waits as Drain does, has the cluster forget the stream's name and its last tag, and
// ends the stream. Nothing else makes the cluster forget a name. After an error the name may be
// forgotten or not: dial it again to repeat the call.
func (s *Stream) ForgetName(ctx context.Context) error {
	if s.name.claim == nil {
		return errors.New("replica: the stream has no name")
	}
	if err := s.Drain(ctx); err != nil {
		return err
	}
	k := &s.name.forget
	*k = call.Call{Data: call.Forget()}
	s.name.waits = true
	s.client.caller.Start(k)
	err := s.Drain(ctx)
	switch k.Status {
	case call.Fenced:
		s.end(ErrFenced)
	case call.Expired:
		s.end(errForgotten)
	default:
		s.end(errNameForgotten)
		return err
	}
	return s.Err()
}

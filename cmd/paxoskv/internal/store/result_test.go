package store

import (
	"testing"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/paxos/replica"
)

func TestResultSplitsReplies(t *testing.T) {
	const level = feature.Subscribers - 1 // a transaction corrects its replies to PUBLISH
	s := newDataset()
	s.Indexed, s.Publish = true, func(bool, []byte, []byte) int { return 123 }
	r := requestOf("PUBLISH a b; NOSUCH; MGET a b")
	for _, r.Atomic = range []bool{false, true} {
		result := ResultOf(s.Apply(replica.Command{Data: r.Append(nil), Level: level}))
		if r.Atomic && string(result.Take(1)) != "*3\r\n" || string(result.Take(1)) != ":123\r\n" ||
			result.Take(1)[0] != '-' || string(result.Take(1)) != "*2\r\n$-1\r\n$-1\r\n" ||
			result.Len()+len(result.Replies) > 0 || result.Level != level {
			t.Errorf("transaction: %v: wrong before %q", r.Atomic, result.Replies)
		}
	}
}

// Only the Apply that follows IsShort reuses its work. A changed protocol shows which one decodes.
func TestDecodesOnce(t *testing.T) {
	s, data := newDataset(), requestOf("GET a").Append(nil)
	s.IsShort(data)
	s.Read(requestOf("EXISTS b"))
	data[0] = 3 << 2
	for _, want := range []string{"$-1\r\n", "_\r\n"} {
		if got := s.Apply(replica.Command{Data: data})[1:]; string(got) != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

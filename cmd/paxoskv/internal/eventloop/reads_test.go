package eventloop

import (
	"bytes"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// stuckClient keeps the replies that its socket did not take.
type stuckClient struct {
	Client
	rest []byte
}

func (c *stuckClient) Answered(_, _ int, rest []byte, _ time.Time) { c.rest = rest }
func (c *stuckClient) End()                                        {}

// letters answers each read with so many copies of the next letter.
type letters struct {
	size int
	next byte
}

func (r *letters) ReadShort(to []byte, _ *store.Request) ([]byte, store.Outcome) {
	to = append(to, bytes.Repeat([]byte{r.next}, r.size)...)
	r.next++
	return to, store.Answered
}

// Later rounds reuse a round's buffer. They never overwrite replies that a client has yet to get.
func TestUnsentRepliesAreNotOverwritten(t *testing.T) {
	for _, size := range []int{100, cycleBytes, cycleBytes + 1} {
		l := &Loop{Store: &letters{size: size, next: 'a'}}
		var clients [8]stuckClient
		for i := range clients {
			c := &Conn{client: &clients[i]}
			c.fd = -1 // it takes nothing
			l.addRead(c)
			r := l.next
			l.next = nil
			r.run()
			l.endRound(r, nil)
		}
		for i, c := range clients {
			if want := bytes.Repeat([]byte{'a' + byte(i)}, size); !bytes.Equal(c.rest, want) {
				t.Errorf("of %d bytes, client %d gets %.10q, want %.10q", size, i, c.rest, want)
			}
		}
	}
}

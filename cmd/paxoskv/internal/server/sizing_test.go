package server

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// With maxmemory, a large command is dropped while it arrives.
func TestCommandSizeFollowsMaxMemory(t *testing.T) {
	var maxMemory atomic.Int64
	maxMemory.Store(100 << 20)
	limit := store.MaxCommandBytes(100 << 20)
	long := func(n int) string { return fmt.Sprintf("*1\r\n$%d\r\n%s\r\n", n, make([]byte, n)) }
	many := func(n int) string {
		return fmt.Sprintf("*%d\r\n%s", n, strings.Repeat("$0\r\n\r\n", n))
	}
	for frame, want := range map[string]error{long(limit - 100): nil, long(limit): errTooLarge,
		many(limit / 60): nil, many(limit / 48): errTooLarge} {
		in := input{from: strings.NewReader(frame), authenticated: true, maxMemory: &maxMemory}
		args, err := in.next()
		for args == nil && err == nil && in.fill() == nil {
			args, err = in.next()
		}
		if err != want || (args == nil) == (want == nil) {
			t.Errorf("%.20q: %d arguments, and %v", frame, len(args), err)
		}
	}
}

func TestTransactionSizeFollowsMaxMemory(t *testing.T) {
	for _, test := range []struct{ commands, bytes int }{{20, 1 << 20}, {300_000, 1}} {
		for _, maxMemory := range []uint64{0, 100 << 20} {
			c := &conn{server: New(Config{MaxMemory: maxMemory}), transaction: new(transaction)}
			args := [][]byte{[]byte("SET"), []byte("a"), make([]byte, test.bytes)}
			var err error
			for i := 0; i < test.commands && err == nil; i++ {
				err = c.enqueue(nil, args, nil)
			}
			if (err != nil) != (maxMemory != 0) {
				t.Errorf("%+v with a maxmemory of %d: %v", test, maxMemory, err)
			}
		}
	}
}

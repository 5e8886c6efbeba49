package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/replica"
)

// checkpoint is a pseudo-command that restores a replica from its own checkpoint.
const checkpoint = "checkpoint"

// local has two replicas in this process. They must do the same, although only the first one is
// ever restored from a checkpoint.
type local struct {
	replicas [2]*store.Store
	saved    []byte                // the last checkpoint
	again    func(io.Writer) error // writes it once more, whatever has changed since
	request  store.Request
	position uint64
	heard    []reply       // see events
	watched  []store.Watch // see watching
	skipped  time.Duration // see lapse

	wallAtZero time.Duration // the wall clock when the replicated one showed 0
}

func (l *local) run(s session) (replies []reply, err error) {
	*l = local{replicas: [2]*store.Store{store.New(), store.New()},
		request: store.Request{Protocol: s.protocol}}
	l.wallAtZero = time.Duration(time.Now().UnixNano()) - l.now()
	l.replicas[1].Publish = func(_ bool, channel, message []byte) int {
		l.heard = append(l.heard, heard(string(channel), string(message)))
		return 0
	}
	for _, c := range s.commands {
		var answer reply
		switch {
		case string(c.args[0]) == checkpoint:
			answer = l.checkpoint()
		case string(c.args[0]) == events:
			answer = reply{kind: '*', items: l.heard}
		case string(c.args[0]) == watch, string(c.args[0]) == touched:
			answer = l.watch(c.args)
		case string(c.args[0]) == pipeline:
			answer, err = l.pipeline(c.args)
		case lapses(c.args):
			answer = l.lapse(c.args)
		case scans(c.args):
			answer, err = scan(c.args, l.ask)
		default:
			answer, err = l.ask(c.args)
		}
		if err != nil {
			return nil, fmt.Errorf("%v: %w", c, err)
		}
		replies = append(replies, answer)
	}
	return replies, nil
}

// now returns the replicated clock. It counts requests, so that TTLs and idle times stay near those
// of Redis however slowly the store runs.
func (l *local) now() time.Duration {
	return time.Second + time.Duration(l.position)*100*time.Microsecond + l.skipped
}

var differently = reply{kind: '-', text: "the replicas reply differently"}

// apply runs a request on both replicas, and reports whether their results are the same.
func (l *local) apply(r store.Request, now time.Duration) (result []byte, same bool) {
	l.position++
	r.Wall = l.wallAtZero + now
	command := replica.Command{Data: r.Append(nil), Position: l.position, Time: now,
		Level: store.Level}
	result = l.replicas[0].Apply(command)
	return result, bytes.Equal(result, l.replicas[1].Apply(command))
}

func (l *local) ask(args [][]byte) (answer reply, err error) {
	defer func() {
		if reason := recover(); reason != nil {
			answer = reply{kind: '-', text: fmt.Sprintf("panic: %v\n%s", reason, debug.Stack())}
		}
	}()
	if countsEnded(args) {
		l.removeEnded()
	}
	l.request.Commands = [][][]byte{args}
	info := store.Lookup(args[0])
	l.request.Atomic = info != nil && info.Flags&store.Blocks != 0 // as on Redis: see talk
	result, same := l.apply(l.request, l.now())
	if !same {
		return differently, nil
	}
	l.request.Database = int(result[0])
	rest := bufio.NewReader(bytes.NewReader(result[1:]))
	answer, err = readReply(rest)
	if err == nil && rest.Buffered() > 0 {
		err = errors.New("there is more than one reply")
	}
	if l.request.Atomic && err == nil {
		answer = answer.items[0]
	}
	return answer, err
}

// checkpoint restores the first replica from a new checkpoint. It also serializes the previous
// checkpoint again, to check that later commands have not changed it.
func (l *local) checkpoint() reply {
	if l.again != nil && !bytes.Equal(written(l.again), l.saved) {
		return reply{kind: '-', text: "a command changed what a checkpoint was reading"}
	}
	l.saved = written(l.replicas[0].Checkpoint())
	if !bytes.Equal(l.saved, written(l.replicas[1].Checkpoint())) {
		return reply{kind: '-', text: "the replicas have different checkpoints"}
	}
	restored := store.New()
	if err := restored.Restore(bytes.NewReader(l.saved)); err != nil {
		return reply{kind: '-', text: err.Error()}
	}
	l.replicas[0], l.again = restored, restored.Checkpoint()
	go written(l.again) // concurrently with commands, so the race detector sees shared memory
	if a, b := restored.Bytes(), l.replicas[1].Bytes(); a != b {
		return reply{kind: '-', text: fmt.Sprintf("%d bytes are %d after a checkpoint", b, a)}
	}
	return reply{kind: '+'}
}

// written returns what a checkpoint writes. Writing to memory does not fail.
func written(checkpoint func(io.Writer) error) []byte {
	var b bytes.Buffer
	_ = checkpoint(&b)
	return b.Bytes()
}

// scans reports whether a command has a cursor.
func scans(args [][]byte) bool { return cursorAt(args) > 0 }

func cursorAt(args [][]byte) int {
	switch string(args[0]) {
	case "scan":
		return 1
	case "sscan", "hscan", "zscan":
		return 2
	}
	return 0
}

// scan iterates a SCAN-family command to its end and returns all elements found. If the starting
// cursor is not 0, the reply is empty, since the result would differ between servers.
func scan(args [][]byte, ask func(args [][]byte) (reply, error)) (reply, error) {
	answer, err := ask(args)
	if err != nil || answer.isError() {
		return answer, err
	}
	at, all := cursorAt(args), reply{kind: '*'}
	for string(args[at]) == "0" {
		next := answer.items[0].text
		all.items = append(all.items, answer.items[1].items...)
		if next == "0" {
			break
		}
		further := append([][]byte(nil), args...)
		further[at] = []byte(next)
		answer, err = ask(further)
		if err != nil || answer.isError() {
			return answer, err
		}
	}
	return all, nil
}

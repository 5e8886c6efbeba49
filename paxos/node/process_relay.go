package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node/internal/roster"
)

// relayRetry is the time after which an unanswered request is sent again.
const relayRetry = 100 * time.Millisecond

// relayed is the answer to a relayed request.
type relayed struct {
	Answer json.RawMessage `json:"answer,omitempty"`
	Error  string          `json:"error,omitempty"`
}

// relay sends a request to the leader's process, and decodes its answer. answered is false if no
// other process leads, or if it does not answer in time, as older releases never do.
func (p *Process) relay(request string, answer any, wait time.Duration) (answered bool, err error) {
	n := p.node
	n.admin.asking.Lock()
	defer n.admin.asking.Unlock()
	token, text := sys.Random(), ""
	var first paxos.NodeID // the request goes to one leader only, which executes it once
	retry, end := time.NewTimer(0), time.After(wait)
	defer retry.Stop()
	for {
		select {
		case <-end:
			return false, nil
		case <-retry.C:
			retry.Reset(relayRetry)
			_ = p.loop.Inspect(func() { // else the next retry sends it
				first = cmp.Or(first, n.remoteLeader())
				if first != 0 {
					start := uint64(n.net.IncarnationOf(first))
					n.sendAdmin(first, adminMessage{token: token, sequence: start, text: request})
				}
			})
			if first == 0 {
				return false, nil
			}
		case m := <-n.admin.answers:
			if m.token != token || m.sequence != uint64(len(text)) {
				continue
			}
			text += m.text
			if m.flags&wire.FlagLast != 0 {
				return true, decodeRelayed(text, answer)
			}
		}
	}
}

func decodeRelayed(text string, answer any) error {
	var r relayed
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		return err
	}
	if r.Error != "" {
		return errors.New(r.Error)
	}
	return json.Unmarshal(r.Answer, answer)
}

// serveAdmin executes relayed requests and those of the loop, until ctx ends.
func (p *Process) serveAdmin(ctx context.Context) {
	var last [paxos.MaxNodes]adminMessage // the answer to each node, for its retries
	for {
		var m adminMessage
		select {
		case <-ctx.Done():
			return
		case m = <-p.node.admin.requests:
		}
		if m.from == 0 {
			p.requestRoster(m.text)
			continue
		}
		if last[m.from].token != m.token {
			var r relayed
			answer, err := p.execute(strings.Fields(m.text))
			if err == nil {
				r.Answer, err = json.Marshal(answer)
			}
			if err != nil {
				r.Error = err.Error()
			}
			text, _ := json.Marshal(r) // it is text and valid JSON
			last[m.from] = adminMessage{token: m.token, text: string(text)}
		}
		_ = p.loop.Inspect(func() { p.node.sendAnswer(m.from, last[m.from]) }) // it asks again
	}
}

// execute executes a relayed request.
func (p *Process) execute(words []string) (any, error) {
	handlers := map[string]func([]string) (any, error){"members": p.membersHere,
		"handover": p.handoverHere, roster.JoinWord: p.joinHere, roster.MoveWord: p.moveHere}
	if len(words) == 0 || handlers[words[0]] == nil {
		return nil, errors.New("the leader runs a release without this request: upgrade it")
	}
	return handlers[words[0]](words[1:])
}

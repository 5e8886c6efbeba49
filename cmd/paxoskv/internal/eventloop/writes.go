package eventloop

import (
	"slices"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/replica"
)

// groupCommits batches the loop's writes for group commit. The bursts of one cycle share a request,
// as if one client had sent them all, so the log format is unchanged. A burst that may have large
// replies is submitted alone: the reply limit is per request, and only such a burst can be left
// unfinished.
type groupCommits struct {
	open    *groupCommit // takes further bursts
	encoded []byte       // its request
	pending []*groupCommit
	unused  []*groupCommit
}

// groupCommit is the bursts of one request.
type groupCommit struct {
	job   replica.Job
	conns []*Conn
}

// submit adds a busy connection's commands to a write request. The request goes to the log no later
// than the next startWrites.
func (l *Loop) submit(c *Conn) {
	if g := l.open; g != nil {
		b, first, before := &c.burst, &g.conns[0].burst, len(l.encoded)
		if b.Terse && b.Database == first.Database && b.Protocol == first.Protocol {
			l.encoded = store.AppendCommands(l.encoded, b.Commands)
			if len(l.encoded) <= l.Replica.LargestJob() {
				g.conns = append(g.conns, c)
				return
			}
		}
		l.encoded = l.encoded[:before]
		l.startWrites()
	}
	l.encoded = c.burst.Append(l.encoded[:0])
	if len(l.encoded) > l.Replica.LargestJob() {
		l.decline(c)
		return
	}
	if last := len(l.unused) - 1; last >= 0 {
		l.open, l.unused = l.unused[last], l.unused[:last]
	} else {
		g := &groupCommit{}
		g.job.Done = func(result []byte, err error) { l.endGroupCommit(g, result, err) }
		l.open = g
	}
	l.open.conns = append(l.open.conns, c)
	if !c.burst.Terse {
		l.startWrites()
	}
}

func (l *Loop) startWrites() {
	if g := l.open; g != nil {
		l.open, l.pending = nil, append(l.pending, g)
		l.Replica.Start(&g.job, l.encoded)
	}
}

// maxUnused is how many group commits are kept for reuse.
const maxUnused = 64

func (l *Loop) endGroupCommit(g *groupCommit, result []byte, err error) {
	var r store.Result
	if err == nil {
		r = store.ResultOf(result)
	}
	now := time.Now()
	for _, c := range g.conns {
		if err != nil {
			l.fail(c, err)
			continue
		}
		n := min(len(c.burst.Commands), r.Len()) // fewer if the store stopped early
		l.answer(c, n, r.Take(n), now)
	}
	clear(g.conns)
	g.conns = g.conns[:0]
	i := slices.Index(l.pending, g) // mostly the first
	l.pending = slices.Delete(l.pending, i, i+1)
	if len(l.unused) < maxUnused && len(result) <= cycleBytes/4 { // answer keeps large results
		l.unused = append(l.unused, g)
	}
}

func (l *Loop) giveUpWrites() {
	for _, g := range l.pending {
		fate := g.job.GiveUp()
		for _, c := range g.conns {
			l.fail(c, fate)
		}
	}
	l.pending = nil
}

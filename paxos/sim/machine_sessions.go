package sim

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// sessionPolicy is how an operator treats the sessions of a client.
type sessionPolicy struct {
	keep     bool // in a file, to resume them after a crash
	takeOver bool // resume them even if another client did so before
	reopen   bool // replace a session that expired
}

// sessionPath is the file of sessions on the machine's disk, as of the command's --session-file.
const sessionPath = "sessions"

// sessionFile is how a process treats that file.
type sessionFile struct {
	isWriting bool
	isEnding  bool // the process will end because it lost a session
	takeOver  bool // at the next start
}

// clientSpec returns the configuration of the machine's client.
func (m *machine) clientSpec() (*node.ClientSpec, error) {
	p := m.w.plan
	resume, err := m.readSessions()
	if err != nil {
		return nil, err
	}
	m.source = newSource(m)
	spec := &node.ClientSpec{
		Sessions: p.sessions, Outstanding: p.outstanding, MaxValue: p.maxValue, Source: m.source,
		Resume: resume, TakeOver: m.policy.takeOver || m.sessions.takeOver, Reopen: m.policy.reopen,
		// Clients that exit on a full session table leave sessions behind, and could starve each
		// other for ever.
		Patient: m.w.faults.ended,
	}
	m.w.features[sessionsResumed] += uint64(len(resume))
	m.sessions = sessionFile{}
	return spec, nil
}

func (m *machine) readSessions() (ids []client.SessionID, err error) {
	text, err := m.disk.Read(sessionPath)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		id, err := client.ParseSessionID(strings.TrimSuffix(line, "\n"))
		if err != nil {
			panic(fmt.Sprintf("sim: %s: the file of sessions is damaged: %v", m.name, err))
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// saveSessions replaces the file, unless a session is not open yet.
func (m *machine) saveSessions() error {
	var text strings.Builder
	for _, id := range m.source.client.SessionIDs() {
		if id.Generation == 0 {
			return nil
		}
		fmt.Fprintln(&text, id)
	}
	return m.writeSessions([]byte(text.String()))
}

func (m *machine) writeSessions(text []byte) error {
	file, err := m.disk.Create(sessionPath + ".new")
	if err != nil {
		return err
	}
	if _, err = file.Write(text); err == nil {
		err = file.Sync()
	}
	if err == nil {
		err = m.disk.Rename(sessionPath+".new", sessionPath)
	}
	if err == nil {
		err = m.disk.SyncDir("")
	}
	return err
}

// removeSessions removes the file: the next start opens new sessions.
func (m *machine) removeSessions() {
	must(m.disk.Remove(sessionPath))
	must(m.disk.SyncDir(""))
}

// must panics if a disk fails that has no faults.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// onSessionsChanged saves the sessions after a while, and ends the process if one was lost.
func (m *machine) onSessionsChanged() {
	start := m.starts
	if m.policy.keep && !m.sessions.isWriting {
		m.sessions.isWriting = true
		m.w.events.Add(m.w.now+m.random.between(50*us, 20*ms), func() {
			if m.up() && m.starts == start {
				m.sessions.isWriting = false
				must(m.saveSessions())
			}
		})
	}
	if m.source.client.Lost() != nil && !m.sessions.isEnding {
		m.sessions.isEnding = true
		m.replaceLater(start)
	}
}

// replaceLater restarts a client that lost a session, as soon as its machine may crash.
func (m *machine) replaceLater(start int) {
	w := m.w
	w.events.Add(w.now+m.random.between(1*ms, maxClientDownNs), func() {
		switch {
		case !m.up() || m.starts != start:
		case w.quiet || !w.faults.mayCrash(m):
			m.replaceLater(start)
		default:
			m.replaceClient()
		}
	})
}

// replaceClient restarts a client that lost a session: with new sessions or, if another client took
// it, sometimes by taking it back. After the faults nobody takes sessions back.
func (m *machine) replaceClient() {
	var lost *client.SessionError
	if !errors.As(m.source.client.Lost(), &lost) {
		m.sessions.isEnding = false // the client has replaced it
		return
	}
	if name := lostSession[lost.Status]; name != "" {
		m.w.features[name]++
	}
	m.w.trace.event(m, "restarts its client, which lost a session: %v", lost)
	wasTaken := lost.Status == paxos.StatusTaken || lost.Status == paxos.StatusFenced
	takeBack := wasTaken && !m.w.faults.ended && m.random.percent(50)
	if !takeBack {
		m.node.Leave() // closes its other sessions
	}
	m.crash()
	if !takeBack {
		m.removeSessions()
	}
	m.sessions.takeOver = takeBack
	// Delay the restart so that it does not overtake the session-close requests. With
	// authentication, peers drop an old incarnation's frames once they have heard the new one.
	m.w.events.Add(m.w.now+1*ms, func() {
		if !m.up() {
			m.start()
		}
	})
}

// restartClient crashes a client and starts it again with its sessions, with new ones, or with
// those of another client; or it lets the client hang until its sessions expire.
func (f *faults) restartClient() {
	var list []*machine
	for _, m := range f.w.machines {
		if m.has(cluster.Client) {
			list = append(list, m)
		}
	}
	r := &f.clients
	m, other := list[r.below(int64(len(list)))], list[r.below(int64(len(list)))]
	kind, takeOver, length := r.below(8), r.percent(50), pick(r, 1*ms, 50*ms, 400*ms, 800*ms)
	if !m.up() {
		return
	}
	if kind < 2 {
		m.pause(length)
		return
	}
	if !f.mayCrash(m) {
		return
	}
	m.crash()
	switch kind {
	case 2, 3, 4:
		m.removeSessions()
	case 5, 6:
		f.copySessions(other, m, takeOver)
	}
	f.after(length, func() { f.restart(m) })
}

// copySessions gives a client the sessions of another, which may still run and must then notice
// that it lost them. It restarts for that, so neither may share its machine with the only learner.
func (f *faults) copySessions(from, to *machine, takeOver bool) {
	text, err := from.disk.Read(sessionPath)
	hasOneLearner := len(f.w.plan.file.Learners()) == 1
	if err != nil || from == to || to.keys != nil && to.isClient() || // it may only use its own
		hasOneLearner && (from.has(cluster.Learner) || to.has(cluster.Learner)) {
		return
	}
	must(to.writeSessions(text))
	to.sessions.takeOver = takeOver
	f.w.features[sessionsCopied]++
	f.w.trace.event(to, "has the sessions of %s now", from.name)
}

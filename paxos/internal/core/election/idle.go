package election

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/wire"
)

// An idle leader pauses its heartbeats, so that all nodes can sleep. Other nodes try to wake it
// before they treat the silence as a failure. PROTOCOL.md, "An idle cluster".

const (
	idleBeats = QuietAfterBeats + 4*group.QuietBeatsPerTimeout // quiet heartbeats before a pause
	// pause length in leader timeouts
	pauseTimeouts = 5
	maxIdlePause  = MaxStaleness / 4 // so learners do not count as stale
)

// IdlePause returns for how long an idle leader pauses its heartbeats.
func IdlePause(leaderTimeout wire.Time) wire.Time {
	return min(pauseTimeouts*leaderTimeout, maxIdlePause)
}

// Idle is a proposer's view of the heartbeat pauses of the leader, which may be itself.
type Idle struct {
	On    bool      // the last heartbeat had FlagIdle
	Until wire.Time // the end of the last pause; in the future while that lasts

	// Only on the leader.
	announced wire.Time // when it first announced the next pause; 0: it has not
	Agreed    wire.Time // announcement time of the last pause, which a quorum acknowledged
}

// end ends the pause.
func (i *Idle) end(now wire.Time) {
	i.On = false
	i.announced = 0
	i.Until = min(i.Until, now)
}

// SilentSince returns since when an acceptor counts as unresponsive, given the time of its last
// message. A heartbeat pause that it acknowledged is excluded.
func (i *Idle) SilentSince(heard wire.Time) wire.Time {
	if heard < i.Agreed {
		return heard
	}
	return max(heard, i.Until)
}

// AnnouncePause returns the flags of the heartbeat that leaves now.
func (hb *Heartbeats) AnnouncePause(now wire.Time, idle bool) uint8 {
	i := &hb.election.Idle
	if !idle {
		i.end(now)
		return 0
	}
	if i.announced == 0 {
		i.announced = now &^ 1 // multicast uses the lowest bit of a heartbeat's time
	}
	i.On = true
	return wire.FlagIdle
}

// TryPause begins the pause once every voter that answers has answered its announcement.
func (hb *Heartbeats) TryPause(now wire.Time) {
	i := &hb.election.Idle
	if i.announced == 0 {
		return
	}
	for k, joinEpoch := range hb.group.Current {
		if joinEpoch != 0 && hb.Acked[k] < i.announced && hb.Answers(now, k) {
			return
		}
	}
	i.Until = i.announced + IdlePause(hb.group.LeaderTimeout)
	i.Agreed = i.announced
	i.announced = 0
	hb.Next = max(hb.Next, i.Until)
}

// WakingText tells an operator why a change of members has not begun. Programs of other releases
// compare it.
const WakingText = "the leader was idle, and checks which acceptors answer"

// Wake puts off the next idle pause, and ends the current one if this proposer leads.
func (hb *Heartbeats) Wake(now wire.Time, leads bool) {
	hb.Quiet = min(hb.Quiet, QuietAfterBeats)
	if leads && hb.election.Idle.On {
		hb.election.Idle.end(now)
		hb.Next, hb.beatAt = now, [wire.MaxNodes]wire.Time{}
	}
}

// hearPause extends the election timer if a heartbeat announces a pause.
func (el *Election) hearPause(now wire.Time, m *wire.Message) {
	el.Idle.end(now)
	if m.Flags&wire.FlagIdle != 0 {
		el.Idle.On, el.Idle.Until = true, now+IdlePause(el.group.LeaderTimeout)
		el.timer = el.Idle.Until + GraceBeats*el.group.QuietInterval()
	}
}

// SuspectIdleLeader starts a pre-vote at once if the leader is paused. A waiting client triggers
// it.
func (el *Election) SuspectIdleLeader(now wire.Time) {
	if el.Idle.On {
		el.timer = min(el.timer, now)
	}
}

// MaxStaleness is the age at which a learner's state counts as stale, unless timeouts are long. An
// election or a burst of values takes far less.
const MaxStaleness wire.Time = 2e9

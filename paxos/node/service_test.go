package node

import (
	"math"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/call"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/internal/shell/verify"
)

// stubService is a Service that only takes values and has a state.
type stubService struct {
	State
	deliver  func(d *paxos.Delivery)
	database storage.DiskState
}

func (s stubService) Deliver(d *paxos.Delivery)                    { s.deliver(d) }
func (s stubService) Database() storage.DiskState                  { return s.database }
func (stubService) AnnounceSnapshot()                              {}
func (stubService) AnnounceBackup()                                {}
func (stubService) Takes(int) bool                                 { return true }
func (stubService) Client() *ClientSpec                            { return nil }
func (stubService) Exclude(error)                                  {}
func (stubService) HearClock(paxos.Time, paxos.NodeID, paxos.Time) {}

func (stubService) SetCutOff(bool)           {}
func (stubService) Stalled() bool            { return false }
func (stubService) Verified() verify.Machine { return nil }
func (stubService) Callee() call.Callee      { return nil }
func (stubService) ApplyTime() paxos.Time    { return 0 }
func (stubService) KeepsEvents() bool        { return false }
func (stubService) Canceled() error          { return nil }

func (stubService) Read(paxos.Time, *paxos.Learner, *paxos.Outbox) paxos.Time {
	return math.MaxInt64
}

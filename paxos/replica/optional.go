package replica

import (
	"wirepaxos/paxos/internal/shell/app"
	"wirepaxos/paxos/internal/shell/call"
	"wirepaxos/paxos/internal/shell/verify"
)

// The node finds these methods of its Reader and its State by type assertion.
var (
	_ app.Member         = (*reads)(nil)
	_ app.CallServer     = (*reads)(nil)
	_ call.Application   = (*reads)(nil)
	_ verify.Application = (*reads)(nil)
	_ app.Timed          = (*feeder)(nil)
	_ app.Publisher      = (*feeder)(nil)
)

package storedtest

import "wirepaxos/paxos/replica"

func init() {
	emit = func(c replica.Command) uint64 {
		_ = c.Emit(c.Data) // it is short enough
		return c.Emitted()
	}
}

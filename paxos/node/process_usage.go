package node

import (
	"os"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos/control"
)

// Usage returns the resource usage of the process, also after the loop has ended.
func (p *Process) Usage() (*control.Usage, error) {
	u := &control.Usage{}
	p.checkPrograms()
	if err := p.inspectOnce(func() {
		stats := p.loop.ReadStats()
		p.node.readUsage(u, &stats, dataplane.Now())
	}); err != nil {
		return nil, err
	}
	readProcessUsage(u)
	return u, nil
}

// readProcessUsage reads what the whole process has used.
func readProcessUsage(u *control.Usage) {
	u.PID = os.Getpid()
	var r unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &r) == nil { // it cannot fail: the struct is ours
		u.CPUNs = r.Utime.Nano() + r.Stime.Nano()
		u.Voluntary, u.Involuntary = int64(r.Nvcsw), int64(r.Nivcsw)
	}
	m := sys.Metrics("/gc/heap/allocs:objects", "/gc/heap/tiny/allocs:objects",
		"/gc/heap/allocs:bytes", "/gc/cycles/total:gc-cycles")
	u.Allocations = m[0] + m[1]
	u.AllocatedBytes = m[2]
	u.GCCycles = m[3]
}

package replica

import (
	"strings"
	"sync"
	"syscall"
	"time"
)

// fullDisk is what FullDisk has found out last.
type fullDisk struct {
	mu   sync.Mutex
	at   time.Time
	text string
}

// diskLookPause is for how long that holds: many callers may ask at once.
const diskLookPause = 250 * time.Millisecond

// FullDisk says what this replica cannot write because a disk is full, and what to do, or returns
// "". The cluster may go on all the same. Any goroutine may call it.
func (r *Replica) FullDisk() string {
	d := &r.fullDisk
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.at) < diskLookPause {
		return d.text
	}
	s, err := r.process.Status()
	if d.at = time.Now(); err != nil {
		return d.text
	}
	d.text = ""
	for _, line := range s.Trouble {
		if strings.Contains(line, syscall.ENOSPC.Error()) ||
			strings.Contains(line, syscall.EDQUOT.Error()) {
			d.text = line
			break
		}
	}
	return d.text
}

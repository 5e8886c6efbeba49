package replica

import (
	"sync"
	"time"
)

// fullDisk caches the result of FullDisk.
type fullDisk struct {
	mu   sync.Mutex
	at   time.Time
	text string
}

// fullDiskTTL is the lifetime of that result: many callers may ask at once.
const fullDiskTTL = 250 * time.Millisecond

// FullDisk describes a write that fails on a full disk, with advice, or returns "". The cluster may
// still make progress. It is safe for concurrent use.
func (r *Replica) FullDisk() string {
	d := &r.fullDisk
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.at) < fullDiskTTL {
		return d.text
	}
	text, err := r.process.FullDisk()
	d.at = time.Now()
	if err == nil {
		d.text = text
	}
	return d.text
}

// RequestCheckpoint makes the replica write a checkpoint soon. By itself it writes one when its log
// has grown by the size of the last one. So call this after the state has shrunk by much: the disk
// then gets the space of the old checkpoint and of its log back. The call waits for the loop, so a
// state machine must not make it. It does nothing with storage "memory".
func (r *Replica) RequestCheckpoint() { r.process.RequestCheckpoint() }

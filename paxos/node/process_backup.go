package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"wirepaxos/internal/version"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/shell/backup"
	"wirepaxos/paxos/internal/shell/config"
)

// AnswerBackup returns the handler of backup.Request. It saves a learner of each group of the
// loops. One backup runs at a time.
//
// catchUp returns once the learners have all writes that were answered before its call. If it is
// nil, they ask for a read index.
func AnswerBackup(loops []*Process, catchUp func(context.Context) error) control.Answer {
	running := make(chan struct{}, 1)
	return control.NoWords(func() (any, error) {
		s := &backupStream{catchUp: catchUp, running: running}
		for _, p := range loops {
			isSameGroup := func(q *Process) bool { return q.spec.File.Group == p.spec.File.Group }
			if len(p.node.roles.learners) > 0 && !slices.ContainsFunc(s.loops, isSameGroup) {
				s.loops = append(s.loops, p)
			}
		}
		if len(s.loops) == 0 {
			return nil, errors.New("this process has no learner: ask that of a replica")
		}
		select {
		case running <- struct{}{}:
			return s, nil
		case <-time.After(lastBackup):
			return nil, errors.New("another backup of this node runs: wait for its end")
		}
	})
}

// lastBackup is how long a backup waits for the previous one, whose client may just have left.
const lastBackup = 2 * time.Second

// backupStream is a backup on its way to a client. It implements control.Stream.
type backupStream struct {
	loops   []*Process // one of each group
	catchUp func(context.Context) error
	running chan struct{}
	jobs    atomic.Pointer[[]*backupJob]
}

// Send ends when the client has the file, or has gone.
func (s *backupStream) Send(conn *net.UnixConn) {
	defer func() { <-s.running }()
	defer s.closeFiles()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	conn.SetDeadline(time.Time{})
	go func() {
		conn.Read(make([]byte, 1)) // blocks until EOF
		cancel()
	}()
	s.jobs.Store(new([]*backupJob))
	tell := func(p backup.Progress) {
		for _, job := range *s.jobs.Load() {
			p.Written += job.written.Load()
		}
		_ = json.NewEncoder(conn).Encode(p) // it fails if the client has gone
	}
	stopTelling := wait.Every(time.Second, func(context.Context) { tell(backup.Progress{}) })
	m, err := s.save(ctx)
	stopTelling()
	if err != nil {
		tell(backup.Progress{Error: err.Error()})
		return
	}
	tell(backup.Progress{Done: true})
	parts := []io.Reader{bytes.NewReader(m.Head())}
	for _, job := range *s.jobs.Load() {
		parts = append(parts, job.reader())
	}
	_, _ = io.Copy(conn, io.MultiReader(parts...)) // the client notices a file that is cut
}

// save writes the scratch file of each group.
func (s *backupStream) save(ctx context.Context) (*backup.Manifest, error) {
	first := s.loops[0]
	id, _ := first.verifiedLearner()
	m := &backup.Manifest{Node: uint16(id), Began: time.Now().UTC(), Release: version.Library()}
	if s.catchUp != nil {
		ctx, cancel := context.WithTimeout(ctx, backupWaitNs)
		defer cancel()
		if err := s.catchUp(ctx); err != nil {
			return nil, fmt.Errorf("node %d cannot confirm with a majority that it is up to date: "+
				"see `wirepaxos admin status`", id)
		}
	}
	for _, p := range s.loops {
		job := &backupJob{needsRead: s.catchUp == nil, ended: make(chan error, 1)}
		s.jobs.Store(new(append(slices.Clip(*s.jobs.Load()), job)))
		if err := p.runBackup(ctx, job); err != nil {
			return nil, fmt.Errorf("node %d makes no backup: %w", id, err)
		}
		m.Groups = append(m.Groups, job.group)
	}
	f := first.file()
	m.Cluster = f.Cluster
	m.Settings = config.Settings(f)
	m.Charter = string(f.Charter)
	return m, nil
}

// runBackup gives a job to the loop, and waits for its end.
func (p *Process) runBackup(ctx context.Context, job *backupJob) error {
	_, r := p.verifiedLearner()
	for isTaken := false; !isTaken; time.Sleep(time.Millisecond) {
		if wait.Poll(p.ended) {
			return errBackupCanceled
		}
		p.Inspect(func() {
			isTaken = r.backup == nil && !wait.Poll(p.ended) // the last job may have just ended
			if isTaken {
				r.backup = job
				r.due = 0
			}
		})
	}
	p.Prompt()
	defer context.AfterFunc(ctx, func() { job.canceled.Store(true) })()
	return <-job.ended
}

func (s *backupStream) closeFiles() {
	for _, job := range *s.jobs.Load() {
		if job.file != nil {
			_ = job.file.Close() // it has no name
		}
	}
}

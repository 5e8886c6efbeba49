package rig

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"wirepaxos/bench"
	"wirepaxos/internal/atomicfile"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
)

// sessionFile persists a client's sessions across runs. It has a header line that names the
// cluster, and one line per session.
type sessionFile struct {
	path   string
	header string
	seen   uint64 // the client's change count at the last write
}

// ReadSessions returns the sessions in a file that a client keeps; none if there is no file.
func ReadSessions(path string, f *cluster.File) ([]client.SessionID, error) {
	_, ids, err := newSessionFile(path, f)
	return ids, err
}

// maxSessionBytes fits the header and the maximum number of sessions.
const maxSessionBytes = 1 << 20

// readAtMost reads a file, unless it is longer than limit bytes.
func readAtMost(path string, limit int64) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, limit+1))
	if err == nil && int64(len(text)) > limit {
		err = fmt.Errorf("%s has more than %d bytes: name another file", path, limit)
	}
	return text, err
}

// newSessionFile names the file, and reads the sessions in it: none where there is no file yet.
func newSessionFile(path string, f *cluster.File) (*sessionFile, []client.SessionID, error) {
	s := &sessionFile{path: path, header: fmt.Sprintf("wirepaxos sessions cluster=0x%016x group=%d",
		f.Cluster, f.Group)}
	text, err := readAtMost(path, maxSessionBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("--session-file: %w", err)
	}
	header, rest, _ := strings.Cut(string(text), "\n")
	if header != s.header {
		return nil, nil, fmt.Errorf(
			"--session-file %s: it is not of this cluster: it begins %.80q, want %q; name another file",
			path, header, s.header)
	}
	var ids []client.SessionID
	for line := range strings.Lines(rest) {
		id, err := client.ParseSessionID(strings.TrimSuffix(line, "\n"))
		if err != nil {
			return nil, nil, fmt.Errorf("--session-file %s: line %d: %w; name another file", path,
				len(ids)+2, err)
		}
		ids = append(ids, id)
	}
	if len(ids) == 0 {
		return nil, nil, fmt.Errorf(
			"--session-file %s: there is no session in it; remove it to begin with new ones", path)
	}
	return s, ids, nil
}

// keep rewrites the file once all sessions are open, and after each change. The update is atomic
// and durable: a crash leaves the old content.
func (s *sessionFile) keep(changes uint64, ids []client.SessionID) error {
	if changes == s.seen {
		return nil
	}
	var b bytes.Buffer
	fmt.Fprintln(&b, s.header)
	for _, id := range ids {
		if id.Generation == 0 {
			return nil
		}
		fmt.Fprintln(&b, id)
	}
	if err := atomicfile.Write(s.path, 0o600, atomicfile.Durable, b.Bytes()); err != nil {
		return fmt.Errorf(
			"--session-file %s: %w: the sessions cannot be resumed later, name a file that can be written",
			s.path, err)
	}
	s.seen = changes
	return nil
}

// advice says what to do about a session that was lost.
func (s *sessionFile) advice(err error) error {
	var lost *client.SessionError
	if !errors.As(err, &lost) {
		return err
	}
	switch lost.Status {
	case paxos.StatusTaken:
		return bench.Failed("%v; end that client, or take the session over with --take-over", err)
	case paxos.StatusFenced:
		return bench.Failed("%v; give each client a --session-file of its own", err)
	case paxos.StatusUnknown:
		return bench.Failed("%v; remove %s to begin with new sessions", err, s.path)
	}
	return bench.Failed("%v", err)
}

// keep writes the sessions to their file if they changed. It fails if sessions were lost or the
// file cannot be written.
func (l *clientLoop) keep() (err error) {
	if len(l.process.Clients()) == 0 {
		return nil
	}
	c := l.process.Clients()[0]
	var changes uint64
	var ids []client.SessionID
	l.process.Inspect(func() {
		changes = c.Changes()
		if l.sessions != nil && changes != l.sessions.seen {
			ids, err = c.SessionIDs(), c.Lost()
		} else if c.AllLost() {
			err = c.Lost()
		}
	})
	switch {
	case l.sessions == nil && err == nil:
		return nil
	case l.sessions == nil:
		return bench.Failed("%v", err)
	case err != nil:
		return l.sessions.advice(err)
	}
	return l.sessions.keep(changes, ids)
}

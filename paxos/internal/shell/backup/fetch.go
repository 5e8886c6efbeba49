package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"wirepaxos/internal/printable"
	"wirepaxos/paxos/control"
)

// Request asks a control socket for a backup. Lines of Progress follow its answer, and after the
// last of them the file.
const Request = "backup"

// Progress is a line of JSON that a node sends each second while it prepares a backup.
type Progress struct {
	Error   string `json:"error,omitempty"`
	Written int64  `json:"written"` // bytes of the state so far
	Done    bool   `json:"done"`
}

var errSilent = errors.New("the node has ended, or hangs")

// Fetch copies a backup of the process behind a control socket to w, and verifies it meanwhile.
// tell gets a line about once a second.
func Fetch(ctx context.Context, socket string, w io.Writer, tell func(string)) (*Manifest, error) {
	conn, r, err := control.AskStream(socket, Request, new(any))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var p Progress
	for lines := 0; !p.Done; lines++ {
		conn.SetDeadline(time.Now().Add(control.Bound))
		line, err := r.ReadBytes('\n')
		if err == nil {
			err = json.Unmarshal(line, &p)
		}
		switch {
		case err != nil:
			return nil, cmp.Or(context.Cause(ctx), errSilent)
		case p.Error != "":
			return nil, errors.New(printable.Line(p.Error))
		case p.Written == 0 && lines == 0:
			tell("the node waits until it is up to date")
		case p.Written > 0 && !p.Done:
			tell(fmt.Sprintf("the node has saved %d MB of its state", p.Written/1e6))
		}
	}
	counter := &counter{conn: conn, total: p.Written, tell: tell, toldAt: time.Now()}
	m, err := Verify(io.TeeReader(r, io.MultiWriter(w, counter)))
	if errors.Is(err, errCut) || errors.Is(err, os.ErrDeadlineExceeded) {
		err = errSilent
	}
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return m, nil
}

// counter follows the copy of a file. It gives the node time for each further part.
type counter struct {
	conn          net.Conn
	copied, total int64
	tell          func(string)
	toldAt        time.Time
}

func (c *counter) Write(b []byte) (int, error) {
	c.copied += int64(len(b))
	now := time.Now()
	if now.Sub(c.toldAt) >= time.Second {
		c.toldAt = now
		c.tell(fmt.Sprintf("%d of %d MB are copied", c.copied/1e6, c.total/1e6))
	}
	return len(b), c.conn.SetDeadline(now.Add(control.Bound))
}

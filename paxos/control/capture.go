package control

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"wirepaxos/dataplane/capture"
)

// Capture writes the packets of the process behind a control socket to a pcapng file, for the given
// time or until ctx ends. The file "-" is standard output.
func Capture(ctx context.Context, socket, file string, length time.Duration,
	o capture.Options) (total capture.Count, err error) {
	if err := o.Check(); err != nil {
		return total, err
	}
	if length <= 0 {
		return total, fmt.Errorf("--duration %v: want more than 0", length)
	}
	var start capture.Start
	conn, packets, err := AskStream(socket, fmt.Sprintf("capture %d %d", o.Snap, o.Every), &start)
	if err != nil {
		return total, err
	}
	defer conn.Close()
	out := os.Stdout
	if file != "-" {
		out, err = createPrivate(file)
		if err != nil {
			return total, fmt.Errorf("%w: name another file with --out", err)
		}
		defer func() { err = errors.Join(err, out.Close()) }()
	}
	conn.SetDeadline(time.Time{})
	timed, cancel := context.WithTimeout(ctx, length)
	defer cancel()
	defer context.AfterFunc(timed, func() {
		conn.CloseWrite()
		conn.SetDeadline(time.Now().Add(Bound)) // a process that hangs does not end it
	})()
	total, err = capture.Save(out, &start, packets)
	if errors.Is(err, syscall.ENOSPC) {
		err = fmt.Errorf("%w: the file has the packets until then; free some space, or keep less "+
			"with --snap and --every", err)
	}
	return total, err
}

// createPrivate creates or empties a file that only its owner can read: packets may hold values.
// A pipe or a device keeps its mode.
func createPrivate(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0 {
		err = file.Chmod(0o600)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

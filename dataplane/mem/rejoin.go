package mem

import (
	"errors"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/sys"
)

// Shared reports whether OpenShared has opened the port.
func (p *Port) Shared() bool { return p.file != nil }

// Rejoin repairs a shared ring whose files were removed, as systemd does when their user logs out.
// Such a ring works while both sides live, but a side that restarts makes new files. So once the
// peer has left a removed file, Rejoin moves the port to the file that has the ring's name.
//
// Call it periodically, off the loop and not during Close. onLoop must run a function between two
// cycles of the loop, or return an error, as dataplane.Loop.Inspect does. FD and the frames from
// Alloc stay valid. While the caller holds received frames, the move waits for a later call.
func (p *Port) Rejoin(onLoop func(func()) error) (moved bool, err error) {
	switch f := p.file; {
	case f == nil:
		return false, nil
	case sys.IsAt(f.fd, f.path):
		return false, p.rejoinBells(onLoop)
	case sys.IsLocked(f.fd, int64(1-p.side)):
		return false, nil
	}
	next, err := OpenShared(Config{Name: p.info.Interface, Dir: filepath.Dir(p.file.path),
		Side: p.side, MTU: p.mtu, Frames: int(p.frames)})
	if err != nil {
		return false, err
	}
	missed := onLoop(func() { moved, err = p.moveTo(next) })
	if !moved {
		return false, errors.Join(missed, err, next.Close())
	}
	return true, errors.Join(next.file.abandon(), next.bell.close())
}

// moveTo makes p the incarnation that next has begun. It leaves the old file for next to close.
func (p *Port) moveTo(next *Port) (moved bool, err error) {
	if slices.Contains(p.held, true) {
		return false, nil
	}
	for cell, state := range p.state {
		if state == cellCaller {
			copy(next.me.cells[cell*p.stride:], p.me.cells[cell*p.stride:][:p.mtu])
		}
	}
	err = p.bell.replace(next.bell)
	if err == nil {
		err = mapOver(p.file.memory, next.file.fd)
	}
	if err != nil {
		return false, p.file.errorf("move to the new file: %w", err)
	}
	p.file.fd, next.file.fd = next.file.fd, p.file.fd
	p.file.generation = next.file.generation
	p.prepare(0) // the new file numbers its own sessions
	return true, nil
}

// rejoinBells takes the doorbells that a restarted peer has made in place of removed ones.
func (p *Port) rejoinBells(onLoop func(func()) error) error {
	isReplaced := func(fd int, side Side) bool {
		path := fifoPaths(p.file.path)[side]
		return !sys.IsAt(fd, path) && unix.Access(path, unix.F_OK) == nil
	}
	if !isReplaced(p.bell.mine, p.side) && !isReplaced(p.bell.peers, 1-p.side) {
		return nil
	}
	next, err := openFIFOs(p.file.path, p.side)
	if err != nil {
		return err
	}
	missed := onLoop(func() { err = p.bell.replace(next) })
	next.ring() // the peer may have missed a wake-up
	return errors.Join(missed, err, next.close())
}

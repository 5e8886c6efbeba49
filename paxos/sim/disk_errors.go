package sim

import (
	"errors"
	"math/bits"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos/sim/internal/check"
	"wirepaxos/paxos/wal"
)

// verbs is a set of kinds of file operations.
type verbs uint16

const (
	opList verbs = 1 << iota
	opOpen
	opRead
	opLoad // a whole segment
	opStat
	opCreate
	opWrite
	opSync
	opClose // of a file that was written
	opRename
	opSyncDir
	opOverwrite
	opRemove
	opDiscard

	readingOps = opList | opOpen | opRead | opLoad | opStat

	// A full disk fails growingOps, or all changingOps if it copies on write.
	growingOps  = opCreate | opWrite | opSync | opClose | opRename | opSyncDir
	changingOps = growingOps | opOverwrite | opRemove | opDiscard
)

var verbNames = [...]string{"list", "open", "read", "load", "stat", "create", "write", "sync",
	"close", "rename", "syncdir", "overwrite", "remove", "discard"}

func (v verbs) String() string {
	var names []string
	for ; v != 0; v &= v - 1 {
		names = append(names, verbNames[bits.TrailingZeros16(uint16(v))])
	}
	return strings.Join(names, " ")
}

// scratchPath stands for the path of a file without a name.
const scratchPath = "scratch"

// diskError makes some operations of a disk fail. The zero value fails none.
type diskError struct {
	verbs  verbs
	err    error
	ending string // only paths with this ending fail
	once   bool   // only the next such operation fails
}

var (
	// errIO lets operations fail with each of badBlockErrors in turn.
	errIO = errors.New("errors of a bad block")

	// errBlocks lets the read of a segment succeed, with some blocks marked as unreadable. An end
	// record stays unreadable until its whole block is overwritten.
	errBlocks = errors.New("unreadable blocks")
)

// badBlockErrors are what Linux reports for a block that it cannot read. The simulator has its own
// list, so that it notices an error that the product does not know.
var badBlockErrors = []error{unix.EIO, unix.ENODATA, unix.EILSEQ, unix.EREMOTEIO, unix.EBADMSG,
	unix.EUCLEAN}

func isBadBlock(err error) bool {
	return slices.ContainsFunc(badBlockErrors, func(e error) bool { return errors.Is(err, e) })
}

// badBlock returns the next of badBlockErrors. It draws no random number.
func (d *disk) badBlock() error {
	d.errnos++
	return badBlockErrors[(d.random.state+d.errnos)%uint64(len(badBlockErrors))]
}

// inject begins a fault.
func (d *disk) inject(e diskError) {
	d.failing = e
	if e.err == errBlocks {
		d.blockSeed = d.random.next()
	}
}

// attempt begins an operation, and returns its injected error. The path of a rename is the new one.
func (d *disk) attempt(verb verbs, path string) error {
	if d.observe != nil {
		d.observe(verb, path)
	}
	e := d.failing
	if e.verbs&verb == 0 || !strings.HasSuffix(path, e.ending) {
		return nil
	}
	if e.once {
		d.failing = diskError{}
	}
	if verb&readingOps != 0 {
		clear(d.saved[:]) // a learner may start without the state that it cannot read
	}
	if e.err == errIO {
		return d.badBlock()
	}
	return e.err
}

// takesEffect reports whether an operation with this outcome changes the disk. One that fails with
// errIO may have failed only in its last step, such as the sync of the directory.
func (d *disk) takesEffect(err error) bool {
	return err == nil || isBadBlock(err) && d.random.percent(50)
}

// written returns the part of b that a write with this outcome leaves.
func (d *disk) written(b []byte, err error) []byte {
	if err == nil {
		return b
	}
	return b[:pick(&d.random, 0, int(d.random.below(int64(len(b))+1)), len(b))]
}

// markUnreadable marks some blocks of a segment that was read, as wal.Files does. Each read marks
// the same ones, until another fault begins.
func (d *disk) markUnreadable(b []byte, path string) {
	r := newRandom(d.blockSeed, path)
	percent := pick(&r, int64(10), 30, 80)
	for ; len(b) > 0; b = b[wal.BlockSize:] {
		if r.percent(percent) {
			clear(b[copy(b, check.Unreadable):wal.BlockSize])
		}
	}
}

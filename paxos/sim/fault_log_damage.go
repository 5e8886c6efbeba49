package sim

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"wirepaxos/paxos/sim/internal/check"
	"wirepaxos/paxos/wal"
)

// The kinds of damage.
const (
	flippedBit      = "flipped bits"
	unreadableBlock = "unreadable blocks"
	lostWrite       = "lost writes"
	misplacedWrite  = "misplaced writes"
)

const (
	inCheckpoints    = " in checkpoints" // follows a kind in the tally
	checkpointEnding = ".checkpoint"
)

// damage is one fault of a disk.
type damage struct {
	kind    string // "": there is nothing to damage
	path    string
	at      int
	changed map[string][]byte // the files that it changes, with their new content
}

// drawDamage returns a damage to the checkpoint or to the log. In the log it mostly aims at a group
// commit that the checkpoint does not cover.
func (t *target) drawDamage(r *random, checkpoint bool) damage {
	d := damage{kind: pick(r, flippedBit, unreadableBlock, lostWrite, misplacedWrite),
		changed: map[string][]byte{}}
	if checkpoint {
		return t.damageCheckpoint(r, d)
	}
	groupCommits := slices.DeleteFunc(slices.Clone(t.after.Groups),
		func(g check.Group) bool { return !g.Reaches(t.after.Checkpoint) })
	if len(groupCommits) == 0 || r.percent(20) {
		groupCommits = t.after.Groups
	}
	g := pick(r, groupCommits...)
	size := len(g.Blocks)
	d.path, d.at = g.File, g.Offset
	if r.percent(15) {
		d.at, size = t.anyBlock(r, d.path), wal.BlockSize
	} else if r.percent(50) { // only one block of it
		d.at, size = d.at+int(r.below(int64(size)))&^(wal.BlockSize-1), wal.BlockSize
	}
	blocks := d.edit(t, d.path)[d.at:][:size]
	switch d.kind {
	case flippedBit:
		blocks[r.below(pick(r, 400, int64(size)))] ^= 1 << r.below(8)
	case unreadableBlock:
		clear(blocks[copy(blocks, check.Unreadable):wal.BlockSize])
	case misplacedWrite:
		to, at := pick(r, t.after.Groups...).File, d.at
		if to == d.path || r.percent(50) {
			at = t.anyBlock(r, to)
		}
		copy(d.edit(t, to)[at:], t.files[d.path][d.at:][:size])
		fallthrough
	case lostWrite:
		copy(blocks, t.m.disk.file(d.path).earlier[d.at:])
	}
	return d
}

func (t *target) damageCheckpoint(r *random, d damage) damage {
	i := slices.IndexFunc(t.m.disk.synced,
		func(n name) bool { return strings.HasSuffix(n.path, checkpointEnding) })
	if i < 0 {
		return damage{}
	}
	n := t.m.disk.synced[i]
	d.path = n.path
	data := d.edit(t, d.path)
	d.at = t.anyBlock(r, d.path)
	block := data[d.at:min(d.at+wal.BlockSize, len(data))]
	switch {
	case d.kind == flippedBit:
		data[r.below(pick(r, 60, int64(len(data))))] ^= 1 << r.below(8)
	case d.kind == misplacedWrite:
		copy(block, pick(r, t.after.Groups...).Blocks)
	case d.kind == lostWrite && n.file.earlier != nil && r.percent(60): // that of the directory
		d.changed[d.path] = n.file.earlier
	default:
		clear(block)
	}
	d.kind += inCheckpoints
	return d
}

func (t *target) anyBlock(r *random, path string) int {
	return int(r.below(int64(len(t.files[path])))) &^ (wal.BlockSize - 1)
}

// edit returns the new content of a file.
func (d *damage) edit(t *target, path string) []byte {
	if d.changed[path] == nil {
		d.changed[path] = bytes.Clone(t.files[path])
	}
	return d.changed[path]
}

// applyTo returns the files as they would be after the damage.
func (d *damage) applyTo(files map[string][]byte) map[string][]byte {
	files = maps.Clone(files)
	maps.Copy(files, d.changed)
	return files
}

// commit does the damage.
func (d *damage) commit(to *disk) {
	for path, data := range d.changed {
		f := to.file(path)
		f.written, f.synced = data, data
		if strings.HasSuffix(path, checkpointEnding) {
			f.unreadable = 0
			if strings.HasPrefix(d.kind, unreadableBlock) {
				f.unreadable = 1 + d.at
			}
		}
	}
}

// file returns a file whose name is synced.
func (d *disk) file(path string) *inode { return d.synced[find(d.synced, path)].file }

// files returns what is surely there after a crash.
func (d *disk) files() map[string][]byte {
	files := map[string][]byte{}
	for _, n := range d.synced {
		files[n.path] = n.file.synced
	}
	return files
}

// has reports whether the name of a file contains part.
func (d *disk) has(part string) bool {
	return slices.ContainsFunc(d.synced,
		func(n name) bool { return strings.Contains(n.path, part) })
}

// overwrite keeps the content of a segment that a write is about to replace.
//
// The disk also remaps unreadable blocks in and behind the write. At the end of the log they would
// cost the acceptor its vote, at a moment that no round has chosen.
func (f *inode) overwrite(offset, n int) {
	copy(f.earlier[offset:], f.written[offset:offset+n])
	for at := offset; at <= offset+n; at += wal.BlockSize {
		if block := f.written[at:]; bytes.HasPrefix(block, []byte(check.Unreadable)) {
			clear(block[:wal.BlockSize])
		}
	}
}

package main

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// disk is the directory and its files. serve.go has its FUSE handlers.
type disk struct {
	fuse.RawFileSystem // returns ENOSYS for unimplemented calls

	cached bool // files can be mapped

	mu      sync.Mutex
	random  *rand.Rand
	now     directory // as programs see it
	synced  directory
	moves   []move           // directory changes since the last sync
	files   map[uint64]*file // those that the kernel knows, by id
	lastID  uint64
	hangs   bool
	resumed *sync.Cond // signalled when a hang ends
	lies    bool       // syncs succeed and save nothing
	full    bool
	isOff   bool   // every operation fails
	failIn  int    // countdown to a failing write or sync: 1 is the next, 0 none
	cuts    uint64 // power cuts; also the file handle, so a cut invalidates old ones
	refusal refusal

	writes, syncs, lostBlocks, lostNames int
}

// directory has the file of each name. A file has one name at most.
type directory map[string]*file

// move is a change to a directory: the file has this name from now on, or none if it is "".
type move struct {
	file *file
	name string
}

func (d directory) apply(m move) {
	maps.DeleteFunc(d, func(_ string, f *file) bool { return f == m.file })
	if m.name != "" {
		d[m.name] = m.file
	}
}

// list returns the names in the order in which their files were created.
func (d directory) list() []string {
	byID := func(a, b string) int { return cmp.Compare(d[a].id, d[b].id) }
	return slices.SortedFunc(maps.Keys(d), byID)
}

func newDisk(seed uint64) *disk {
	d := &disk{
		RawFileSystem: fuse.NewDefaultRawFileSystem(),
		random:        rand.New(rand.NewPCG(seed, 0)),
		now:           directory{},
		synced:        directory{},
		files:         map[uint64]*file{},
		lastID:        fuse.FUSE_ROOT_ID,
	}
	d.resumed = sync.NewCond(&d.mu)
	return d
}

func (d *disk) move(f *file, name string) {
	m := move{f, name}
	d.now.apply(m)
	f.name = cmp.Or(name, f.name)
	d.moves = append(d.moves, m)
}

func (d *disk) syncNames() {
	d.synced, d.moves = maps.Clone(d.now), nil
}

// cut simulates a power failure and restart.
func (d *disk) cut() {
	d.cuts++
	for _, m := range d.moves {
		if d.random.IntN(2) == 0 {
			d.synced.apply(m)
		} else {
			d.lostNames++
		}
	}
	d.now = d.synced
	d.syncNames()
	for _, name := range d.now.list() {
		d.lostBlocks += d.now[name].fail(d.random)
	}
	d.hangs, d.lies, d.isOff = false, false, false
	d.resumed.Broadcast()
}

// reach returns when a write or a sync of f has reached the disk, or failed to. f is nil for the
// directory.
func (d *disk) reach(f *file, handle uint64) fuse.Status {
	for d.hangs && handle == d.cuts {
		d.resumed.Wait()
	}
	if handle != d.cuts {
		return fuse.EIO
	}
	fails := d.failIn == 1
	d.failIn = max(0, d.failIn-1)
	if !fails {
		return fuse.OK
	}
	if f != nil {
		d.lostBlocks += f.fail(d.random)
	}
	return fuse.EIO
}

const commands = "cut, off, on, fail N, refuse N COUNT ERROR, spoil NAME OFFSET ERROR, trace, " +
	"list, hang, go on, lie, full, room, stats"

// command carries out a line of the input and returns the answer.
func (d *disk) command(line string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	line = strings.Join(strings.Fields(line), " ")
	if count, ok := strings.CutPrefix(line, "fail "); ok {
		n, err := strconv.Atoi(count)
		if err != nil || n < 1 {
			return fmt.Sprintf("error: fail %s: want a number from 1 on: 1 is the next write or sync", count)
		}
		d.failIn = n
		return "ok"
	}
	if words, ok := strings.CutPrefix(line, "refuse "); ok {
		return d.refuse(words)
	}
	if words, ok := strings.CutPrefix(line, "spoil "); ok {
		return d.spoil(words)
	}
	switch line {
	case "list":
		return strings.Join(append([]string{"ok"}, d.now.list()...), " ")
	case "trace":
		return strings.Join(append([]string{"ok"}, d.refusal.trace...), " ")
	case "cut", "off":
		d.cut()
		d.isOff = line == "off"
	case "on":
		d.isOff = false
	case "hang":
		d.hangs = true
	case "go on":
		d.hangs = false
		d.resumed.Broadcast()
	case "lie":
		d.lies = true
	case "full", "room":
		d.full = line == "full"
	case "stats":
		return fmt.Sprintf("ok writes=%d syncs=%d cuts=%d lost-blocks=%d lost-names=%d",
			d.writes, d.syncs, d.cuts, d.lostBlocks, d.lostNames)
	default:
		return fmt.Sprintf("error: no command %q: there are %s", line, commands)
	}
	return "ok"
}

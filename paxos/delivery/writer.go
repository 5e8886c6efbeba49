package delivery

import (
	"cmp"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/internal/splitmix"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/runs"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node"
)

// Config says where a learner publishes its log.
type Config struct {
	Name  string
	Dir   string // DefaultDir by default
	Bytes int    // of values, a power of two; DefaultBytes by default
}

// resolve returns the path of the log's file, and the bytes of its values.
func (c Config) resolve() (path string, bytes int, err error) {
	bytes = cmp.Or(c.Bytes, DefaultBytes)
	if bytes < minBytes || bytes > maxBytes || bytes&(bytes-1) != 0 {
		return "", 0, fmt.Errorf("ring %s: %d bytes: want a power of two from %d to %d", c.Name,
			bytes, minBytes, maxBytes)
	}
	path, err = pathOf(c.Dir, c.Name)
	return path, bytes, err
}

// Check returns the error that a wrong name or size would cause.
func (c Config) Check() error {
	_, _, err := c.resolve()
	return err
}

// Writer publishes the log of a learner. Its loop calls it.
type Writer struct {
	output
	learner paxos.NodeID   // the one of the process that is published
	source  *paxos.Learner // its role; nil before Attend
	cluster *cluster.File

	submissions *submissions // nil: the process has no client node
	prompt      func()       // wakes the loop for submissions; nil: that is not needed
	waking      sync.WaitGroup

	// The learner's state: see state.go.
	learned runs.Table
	run     uint64
	count   uint64

	replayed Value    // scratch space of put
	archive  *archive // nil: storage is "memory"

	// mapping keeps the goroutines that export values apart from a change of output.
	mapping sync.RWMutex
	closed  bool
	cache   runCache

	warn      func(text string)
	moving    sync.Mutex // keeps Restore, which may run off the loop, apart from a change of output
	stopWatch func()     // nil before Attend
}

// output is a log file that is mapped for writing.
type output struct {
	file    *file
	memory  memory
	arrived bell
	view    view

	// Local copies of the file's header fields.
	next, oldest uint64
	end          uint64 // bytes ever written
	runs         runs.Table
}

// Publish prepares a log for the learner among the nodes of s, and has s deliver into it. If there
// is a client node too, others can submit values. Pass the process that node.Open returns to
// Attend, and call Close after its end.
//
// The log passes values on without reading them. So unless s names a feature level, the learner
// accepts any application feature level, and never blocks an upgrade.
func Publish(c Config, s *node.Spec) (*Writer, error) {
	path, bytes, err := c.resolve()
	if err != nil {
		return nil, err
	}
	w := &Writer{warn: warnerOf(s)}
	largest := 0
	for _, id := range s.Nodes {
		n, err := s.File.Node(id)
		if err != nil {
			return nil, err
		}
		if n.Roles.Has(cluster.Learner) && w.learner == 0 {
			w.learner = paxos.NodeID(id)
		}
		if n.Roles.Has(cluster.Client) {
			largest = wire.LargestValue(node.MTU(s.File), int(s.File.MaxValue))
		}
	}
	if w.learner == 0 {
		return nil, fmt.Errorf("ring %s: none of the nodes %v is a learner", c.Name, s.Nodes)
	}
	layout := newLayout(bytes, largest)
	layout.cluster, layout.group, layout.settings = s.File.Cluster, s.File.Group, s.File.Settings()
	if err := w.begin(path, layout, s.File); err != nil {
		return nil, err
	}
	w.learned.Base = w.history()
	w.openArchive(DirectoryOf(s.StateDir, s.File, uint16(w.learner)))
	s.Readers = func(id paxos.NodeID) node.Reader { return state{w, id} }
	s.Deliver, s.AllowGaps, s.Level = w.deliver, true, cmp.Or(s.Level, paxos.AnyLevel)
	s.States = func(id paxos.NodeID) node.State { return state{w, id} }
	if largest > 0 {
		w.submissions = newSubmissions(w.memory[layout.shared():], &w.file.layout)
		s.Client = &node.ClientSpec{Source: w.submissions, Sessions: 1, Outstanding: outstanding,
			MaxValue: largest, Reopen: true, Patient: true}
	}
	return w, nil
}

// begin opens the log of a cluster. A cluster in memory may have begun anew since a learner was
// killed, so it does not continue that learner's log.
func (w *Writer) begin(path string, want layout, f *cluster.File) error {
	w.cluster = f
	if err := w.open(path, want); err != nil {
		return err
	}
	isNew := w.memory.word64(atStarts).Load() == 1
	boot := splitmix.Seed(sys.BootID())
	was := w.memory.word64(atBoot).Swap(boot) // 0: release 0.11.0 has left a learner's log
	// Nothing syncs the file. So on a disk, any of its pages may be old after a reboot.
	isOfThisBoot := was == 0 || was == boot
	if !isNew && (!isDurable(f) || !isOfThisBoot) {
		return w.renew()
	}
	if isDurable(f) {
		w.nameDurable()
	}
	return nil
}

// nameDurable begins a start in a cluster on disk, whose history is known from its file.
func (w *Writer) nameDurable() {
	w.setCatchingUp(true)
	w.runs.Base = HistoryOf(w.cluster, 0)
	w.name(w.runs.Base)
}

// renew ends the log, and opens an empty one in its place. After an error the writer is closed.
func (w *Writer) renew() error {
	old := w.output
	if err := w.close(true); err != nil {
		return err
	}
	w.output = output{}
	w.closed = false
	return w.begin(old.file.path, old.file.layout, w.cluster)
}

func (w *Writer) open(path string, want layout) error {
	if err := w.hold(path, want); err != nil {
		return err
	}
	want.write(w.memory)
	w.memory.word64(atStarts).Add(1)
	return nil
}

// hold locks and maps the log's file.
func (w *Writer) hold(path string, want layout) error {
	f, err := holdFile(path, want)
	if err != nil {
		return err
	}
	m, err := f.mapPart(0, want.size(), unix.PROT_READ|unix.PROT_WRITE)
	if err != nil {
		unix.Close(f.fd)
		return err
	}
	w.file = f
	w.attach(m, &want)
	return nil
}

// attach continues the log in some memory, which a killed learner may have left. All that it
// published is whole.
func (w *Writer) attach(m memory, of *layout) {
	w.memory = m
	w.view = m.view(of)
	w.arrived = m[of.shared():].bell(atArrived)
	w.runs = w.view.readRuns().Table
	w.oldest = w.memory.word64(atOldest).Load()
	w.next = max(w.memory.word64(atNext).Load(), w.oldest) // it may have died in jump
	if w.next > w.oldest {
		last := w.entry(w.next - 1)
		w.end = last.offset + padded(int(last.length))
	}
}

func (w *Writer) entry(position uint64) *entry {
	return &w.view.entries[position&uint64(len(w.view.entries)-1)]
}

// padded rounds a value's length up to whole 8-byte words.
func padded(length int) uint64 { return uint64(length+7) &^ 7 }

// deliver publishes a value. It skips positions that are already published: after a restart, a
// durable learner redelivers the values since its checkpoint.
func (w *Writer) deliver(id paxos.NodeID, d *paxos.Delivery) {
	if id != w.learner {
		return
	}
	if d.Run != w.run || d.Position != w.count {
		w.follow(d.Run, d.Position)
	}
	w.put(&w.learned, d.Position, d)
	w.count++
	if w.submissions != nil {
		w.submissions.delivered(d)
	}
}

// jump empties the log and skips to a position, after the learner has missed values.
func (w *Writer) jump(position uint64) {
	w.drop(position)
	w.next = position
	w.memory.word64(atNext).Swap(position)
	w.arrived.ring()
}

func (w *Writer) append(d *paxos.Delivery) {
	w.makeSpace(padded(len(d.Data)))
	e := w.entry(w.next)
	e.offset, e.length = w.end, uint32(len(d.Data))
	e.instance, e.client, e.sequence = uint64(d.Instance), uint64(d.Client), d.Sequence
	e.generation, e.node = d.Generation, uint32(d.Node)
	at := int(w.end/8) & (len(w.view.words) - 1)
	if n := copy(bytesOf(w.view.words[at:]), d.Data); n < len(d.Data) {
		copy(bytesOf(w.view.words), d.Data[n:])
	}
	w.end += padded(len(d.Data))
	w.next++
	// Unlike a store, a swap precedes the atomic load in ring under the race detector too.
	w.memory.word64(atNext).Swap(w.next)
	w.arrived.ring()
}

// makeSpace drops old values until one of the given size fits. It drops many at once, so that most
// values need no store to the cache line that all readers poll.
func (w *Writer) makeSpace(bytes uint64) {
	size, count := uint64(8*len(w.view.words)), uint64(len(w.view.entries))
	if w.next == w.oldest ||
		w.next-w.oldest < count && w.end+bytes-w.entry(w.oldest).offset <= size {
		return
	}
	oldest := min(w.oldest+count/chunks, w.next)
	for oldest < w.next && w.end+bytes+size/chunks-w.entry(oldest).offset > size {
		oldest++
	}
	w.drop(oldest)
}

// drop tells readers that everything below a position may change from now on. No reader must see
// a change before that.
//
// The swap alone orders only the atomic operations that follow. On ARMv8.0 it is LDAXR and STLXR,
// and the plain stores of append may overtake the latter. The load (LDAR) waits for it, and they
// wait for the load.
func (w *Writer) drop(below uint64) {
	oldest := w.memory.word64(atOldest)
	oldest.Swap(below)
	w.oldest = oldest.Load()
}

// Attend makes the process serve submissions from other processes, and publishes the log again if
// its file is removed. Call it before the process runs. It returns at once.
func (w *Writer) Attend(p *node.Process) {
	p.Roles(func(id paxos.NodeID, role any) {
		if l, ok := role.(*paxos.Learner); ok && id == w.learner {
			w.source = l
		}
	})
	_, values, _ := w.source.Delivered()
	w.follow(w.source.Run(), values)
	w.endReplay(&w.learned, values)
	if w.submissions != nil {
		w.submissions.hasService = w.source.HasService
	}
	switch idle := p.Idle(); {
	case w.submissions == nil:
	case idle == dataplane.IdleSpin || idle == dataplane.IdleYield:
		w.submissions.polls = true
	default:
		w.prompt = p.Prompt
	}
	w.startWaking()
	w.watch(p.Loop().Inspect)
}

func (w *Writer) startWaking() {
	if w.prompt != nil {
		w.submissions.ended.Store(false)
		w.waking.Go(func() { w.submissions.wakeOnSubmit(w.prompt) })
	}
}

func (w *Writer) stopWaking() {
	if w.prompt != nil {
		w.submissions.close()
		w.waking.Wait()
	}
}

// Trouble returns a health warning, or "". It is safe for concurrent use.
func (w *Writer) Trouble() string { return w.archive.trouble() }

// Close releases the log. With storage "wal" the file stays for the learner's next start, and
// readers wait for that, while submitters fail. Otherwise the log ends, and its file is removed.
// Readers can still read what was published.
func (w *Writer) Close() error { return w.close(w.cluster == nil || !isDurable(w.cluster)) }

func (w *Writer) close(ends bool) error {
	if w.stopWatch != nil {
		w.stopWatch()
	}
	w.stopWaking()
	w.mapping.Lock()
	defer w.mapping.Unlock()
	w.closed = true
	if ends {
		w.file.end()
	} else {
		w.memory.word32(atStopped).Swap(uint32(w.memory.word64(atStarts).Load()))
		w.submissions.abandon()
	}
	if err := errors.Join(unix.Munmap(w.memory), unix.Close(w.file.fd)); err != nil {
		return w.file.errorf("close: %w", err)
	}
	return nil
}

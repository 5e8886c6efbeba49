package node_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/internal/stalltest"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/node"
)

// book is an application: pages that delivered values change. To freeze it costs a list of its
// pages; a page that is changed later is copied first.
type book struct {
	pages  []*page
	next   uint64        // position
	epoch  uint32        // counts frozen states
	newest atomic.Uint32 // the epoch after the latest
	writes atomic.Bool   // a frozen state is written
	fail   func(format string, args ...any)
}

type page struct {
	epoch uint32 // of the book when the page was made
	data  [1 << 12]byte
}

func newBook(bytes int, fail func(format string, args ...any)) *book {
	b := &book{fail: fail}
	for range bytes / len(page{}.data) {
		b.pages = append(b.pages, &page{})
	}
	return b
}

func (b *book) deliver(d *paxos.Delivery) {
	if d.Position != b.next {
		b.fail("position %d is delivered to an application at position %d", d.Position, b.next)
	}
	b.next = d.Position + 1
	sum := d.Sequence*0x9e3779b97f4a7c15 ^ d.Position
	at := &b.pages[sum>>32%uint64(len(b.pages))]
	if (*at).epoch != b.epoch {
		copied := **at
		copied.epoch = b.epoch
		*at = &copied
	}
	word := (*at).data[sum%512*8:]
	binary.LittleEndian.PutUint64(word, binary.LittleEndian.Uint64(word)*31+sum)
}

func (b *book) Checkpoint() func(io.Writer) error {
	b.epoch++
	next := b.next
	pages := slices.Clone(b.pages)
	epoch := b.epoch
	b.newest.Store(epoch)
	return func(w io.Writer) error { // it may never be called
		b.writes.Store(true)
		defer b.writes.Store(false)
		err := writeBook(w, next, pages)
		if b.newest.Load() != epoch {
			b.fail("the application has two frozen states")
		}
		return err
	}
}

func writeBook(w io.Writer, next uint64, pages []*page) error {
	err := binary.Write(w, binary.LittleEndian, next)
	for i := 0; i < len(pages) && err == nil; i++ {
		_, err = w.Write(pages[i].data[:])
	}
	return err
}

func (b *book) Restore(r io.Reader) error {
	if b.writes.Load() {
		b.fail("the application has a frozen state while it is restored")
	}
	err := binary.Read(r, binary.LittleEndian, &b.next)
	for i := 0; i < len(b.pages) && err == nil; i++ {
		_, err = io.ReadFull(r, b.pages[i].data[:])
	}
	return err
}

// load submits values until it is to stop.
type load struct {
	value    []byte
	stop     atomic.Bool
	answered atomic.Uint64
	open     int
}

func (s *load) Fill(_ paxos.Time, c *client.Client) {
	for !s.stop.Load() && c.Submit(0, s.value) {
		s.open++
	}
}

func (s *load) Done(_ paxos.Time, o *client.Outcome) {
	s.open--
	s.answered.Add(1)
}

func (*load) Deadline() paxos.Time { return 1<<63 - 1 }

// member is a process of the test's cluster.
type member struct {
	*node.Process
	book  *book
	ended chan error
}

func start(t *testing.T, f *cluster.File, id uint16, dir string, source node.Source) *member {
	t.Helper()
	m := &member{book: newBook(4<<20, t.Errorf), ended: make(chan error, 1)}
	s := node.Spec{File: f, Nodes: []uint16{id}, StateDir: dir, Core: node.CoreOfFile,
		Warn:   t.Logf,
		Notice: func(n node.Notice) { t.Logf("%v %d %v", n.Role, n.Node, n.Event) }}
	if source != nil {
		s.Client = &node.ClientSpec{Sessions: 1, Outstanding: 64, MaxValue: 100, Source: source}
	} else {
		s.Deliver = func(_ paxos.NodeID, d *paxos.Delivery) { m.book.deliver(d) }
		s.States = func(paxos.NodeID) node.State { return m.book }
	}
	var err error
	m.Process, err = node.Open(s)
	if err != nil {
		t.Fatal(err)
	}
	go func() { m.ended <- m.Run() }()
	t.Cleanup(func() {
		m.Stop()
		if err := <-m.ended; err != nil {
			t.Error(err)
		}
		m.Close()
	})
	return m
}

func (m *member) learner(t *testing.T) control.LearnerStatus {
	s, err := m.Status()
	if err != nil {
		t.Fatal(err)
	}
	return s.Learners[0]
}

// content returns the application's state.
func (m *member) content() []byte {
	var b bytes.Buffer
	m.Inspect(func() { _ = writeBook(&b, m.book.next, m.book.pages) }) // a Buffer never fails
	return b.Bytes()
}

var await = stalltest.Poll{Pause: 10 * time.Millisecond}.Await

// A replica that starts under load, long after the log was trimmed, ends with the same state as the
// others, the application's included.
func TestEmptyLearnerCatchesUp(t *testing.T) {
	for _, storage := range []cluster.Storage{cluster.StorageMemory, cluster.StorageWAL} {
		t.Run(string(storage), func(t *testing.T) {
			f, dir := cluster.New(), t.TempDir()
			f.Transport, f.Storage = cluster.TransportMem, storage
			f.Window, f.ValueBytes = 1<<10, 1<<20
			f.Timing.Lease = 300 * time.Millisecond
			for id := uint16(1); id <= 4; id++ {
				n := cluster.NewNode(id, cluster.Replica)
				if id == 4 {
					n.Roles = cluster.Client
				}
				n.Endpoint = string(rune('a' + id))
				f.Nodes = append(f.Nodes, n)
			}
			if err := errors.Join(f.Validate(), f.KeepIdentities(dir)); err != nil {
				t.Fatal(err)
			}
			source := &load{value: make([]byte, 100)}
			members := []*member{start(t, f, 1, dir, nil), start(t, f, 2, dir, nil)}
			submitter := start(t, f, 4, dir, source)
			await(t, "the log is trimmed", func() bool {
				s, err := members[0].Status()
				return err == nil && s.Acceptors[0].Low > 3000
			})
			late := start(t, f, 3, dir, nil)
			await(t, "the late one has caught up", func() bool {
				l := late.learner(t)
				return l.Watermark > 3000 && !l.Behind && l.High-l.Watermark < 1000
			})
			source.stop.Store(true)
			members = append(members, late)
			await(t, "every value is answered", func() (answered bool) {
				submitter.Inspect(func() { answered = source.open == 0 })
				return answered
			})
			await(t, "all are level", func() bool {
				a := members[0].learner(t)
				b := members[1].learner(t)
				c := late.learner(t)
				return a.Watermark == b.Watermark && a.Watermark == c.Watermark &&
					a.Hash == b.Hash && a.Hash == c.Hash
			})
			for i, m := range members[1:] {
				if a, b := members[0].content(), m.content(); !bytes.Equal(a, b) {
					t.Errorf("the book of replica %d differs from that of replica 1", i+2)
				}
			}
			if left, _ := filepath.Glob(filepath.Join(dir, "state-*")); len(left) > 0 {
				t.Errorf("left behind: %v", left)
			}
		})
	}
}

package replica_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/replica"
)

// meter adds up the lengths of its commands. Its database is one record in a file. The record fits
// a sector, so a crash leaves it whole.
type meter struct {
	file   *os.File
	record struct{ Position, Bytes uint64 }
	err    error
}

var _ replica.DiskMachine = (*meter)(nil)

func openMeter(path string) (*meter, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	m := &meter{file: file}
	if err := binary.Read(file, binary.BigEndian, &m.record); err != nil && err != io.EOF {
		file.Close()
		return nil, err
	}
	return m, nil
}

// Apply stores the position together with the effect. It need not sync.
func (m *meter) Apply(c replica.Command) []byte {
	m.record.Position = c.Position + 1
	m.record.Bytes += uint64(len(c.Data))
	m.store()
	return fmt.Append(nil, m.record.Bytes)
}

func (m *meter) store() {
	m.err = binary.Write(io.NewOffsetWriter(m.file, 0), binary.BigEndian, m.record)
}

func (m *meter) Err() error { return m.err }

func (m *meter) Sync() (uint64, error) { return m.record.Position, m.file.Sync() }

// Checkpoint and Restore carry the state and its position to a replica that is new or far behind.
func (m *meter) Checkpoint() func(io.Writer) error {
	frozen := m.record
	return func(w io.Writer) error { return binary.Write(w, binary.BigEndian, frozen) }
}

func (m *meter) Restore(r io.Reader) error {
	err := binary.Read(r, binary.BigEndian, &m.record)
	if err == nil {
		m.store()
	}
	return err
}

// A replica starts twice on one database, and applies each command once.
func ExampleDiskMachine() {
	must := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	dir, err := os.MkdirTemp("", "meter")
	must(err)
	defer os.RemoveAll(dir)
	port, err := cluster.FreePorts(1)
	must(err)
	for start := range 2 {
		file, err := cluster.FromPeers(fmt.Sprint("127.0.0.1:", port))
		must(err)
		m, err := openMeter(filepath.Join(dir, "meter.db"))
		must(err)
		r, err := replica.Open(replica.Config{File: file, Node: 1, StateDir: dir, Machine: m,
			Bootstrap: start == 0})
		must(err)
		result, err := r.Submit(context.Background(), []byte("hello"))
		must(err)
		fmt.Printf("%s bytes\n", result)
		must(r.Close())
		must(m.file.Close())
	}
	// Output:
	// 5 bytes
	// 10 bytes
}

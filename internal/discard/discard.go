// Package discard has a disk and an application that keep nothing. With them a benchmark measures
// a replica with a log, and no I/O.
package discard

import "io"

// Store is a wal.Store. Like a real disk it makes no pass over the bytes in user space.
type Store struct{}

func (Store) Segments() ([]int, error)       { return nil, nil }
func (Store) Read(int, []byte) error         { return nil }
func (Store) Create(int) error               { return nil }
func (Store) Write(int, int64, []byte) error { return nil }
func (Store) Sync() error                    { return nil }
func (Store) SetAside() error                { return nil }

// State is a node.State.
type State struct{}

func (State) Restore(io.Reader) error { return nil }

func (State) Checkpoint() func(io.Writer) error {
	return func(io.Writer) error { return nil }
}

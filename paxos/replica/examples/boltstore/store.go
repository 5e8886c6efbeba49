package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	bolt "go.etcd.io/bbolt"

	"wirepaxos/paxos/replica"
)

// store is a replica.DiskMachine. The sequence number of its bucket is its position.
type store struct {
	dir string
	db  *bolt.DB
	tx  *bolt.Tx // of the batch in progress
	err error    // stops the replica: see Err
}

var bucket = []byte("values")

// open opens the database, and creates it if it is missing.
func (s *store) open() error {
	path := filepath.Join(s.dir, "store.db")
	_, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) {
		return s.Restore(bytes.NewReader(nil))
	}
	// A commit that outgrows the mapping waits for a running Checkpoint, so map much.
	s.db, err = bolt.Open(path, 0o600, &bolt.Options{InitialMmapSize: 1 << 30})
	return err
}

// Apply takes "PUT KEY VALUE", which sets a value, or "POST KEY VALUE", which appends to it. It
// returns the new length. A malformed command only advances the position.
func (s *store) Apply(c replica.Command) []byte {
	if s.err != nil {
		return nil
	}
	length, err := s.applyInBatch(c)
	if err != nil {
		s.err = err
		return nil
	}
	return fmt.Appendln(nil, length)
}

// Err returns the error of the database that Apply or Restore has met.
func (s *store) Err() error { return s.err }

// applyInBatch adds a command to the transaction of its batch, and commits after the last one.
func (s *store) applyInBatch(c replica.Command) (length int, err error) {
	if s.tx == nil {
		s.tx, err = s.db.Begin(true)
		if err != nil {
			return 0, err
		}
	}
	length, err = execute(s.tx.Bucket(bucket), c)
	if err != nil {
		_ = s.tx.Rollback() // the first error says more
		s.tx = nil
		return 0, err
	}
	if c.More {
		return length, nil
	}
	err = s.tx.Commit()
	s.tx = nil
	return length, err
}

// execute writes a command's position and its value, and returns the length of that value.
func execute(b *bolt.Bucket, c replica.Command) (length int, err error) {
	if err := b.SetSequence(c.Position + 1); err != nil {
		return 0, err
	}
	data := slices.Clone(c.Data) // bbolt keeps the value until the commit
	words := bytes.SplitN(data, []byte(" "), 3)
	if len(words) != 3 {
		return 0, nil
	}
	verb := string(words[0])
	key := words[1]
	value := words[2]
	if len(key) == 0 || len(key) > bolt.MaxKeySize {
		return 0, nil
	}
	if verb == "POST" {
		value = slices.Concat(b.Get(key), value)
	}
	return len(value), b.Put(key, value)
}

// Sync makes the committed state durable, and returns its position.
func (s *store) Sync() (position uint64, err error) {
	err = s.db.View(func(tx *bolt.Tx) error {
		position = tx.Bucket(bucket).Sequence()
		return s.db.Sync()
	})
	return position, err
}

// Checkpoint freezes the state by a read transaction, and writes it as a database file.
func (s *store) Checkpoint() func(io.Writer) error {
	tx, err := s.db.Begin(false)
	if err != nil {
		return func(io.Writer) error { return err }
	}
	return func(w io.Writer) error {
		defer tx.Rollback()
		_, err := tx.WriteTo(w)
		return err
	}
}

// Restore completes a new file, and then renames it. So a crash leaves the old or the new state.
func (s *store) Restore(r io.Reader) error {
	path := filepath.Join(s.dir, "store.db")
	if err := prepare(path+".new", r); err != nil {
		return err
	}
	dir, err := os.Open(s.dir)
	if err != nil {
		return err
	}
	defer dir.Close()
	if s.db != nil {
		_ = s.db.Close() // its content is replaced
	}
	s.err = s.replace(path, dir)
	return s.err
}

// replace puts the new file in the place of the closed database, durably, and opens it.
func (s *store) replace(path string, dir *os.File) error {
	if err := os.Rename(path+".new", path); err != nil {
		return err
	}
	if err := dir.Sync(); err != nil {
		return err
	}
	return s.open()
}

// prepare writes a database file, adds the bucket if that is missing, and syncs it.
func prepare(path string, content io.Reader) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	if _, err := io.Copy(file, content); err != nil {
		_ = file.Close() // the first error says more
		return err
	}
	if err := file.Close(); err != nil {
		return err
	}
	db, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		return err
	}
	defer db.Close()
	return db.Update(func(tx *bolt.Tx) error {
		_, err := tx.CreateBucketIfNotExists(bucket)
		return err
	})
}

// get returns a value. Call it within Replica.Read.
func (s *store) get(key string) (value []byte, err error) {
	err = s.db.View(func(tx *bolt.Tx) error {
		value = slices.Clone(tx.Bucket(bucket).Get([]byte(key)))
		return nil
	})
	return value, err
}

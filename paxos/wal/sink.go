package wal

import (
	"math"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

// Sink writes records to a new log and waits for the disk: for a program that has no loop.
type Sink struct {
	log   *Log
	store Store
	now   int64 // virtual time
}

// NewSink creates an empty log, overwriting any segments.
func NewSink(s Store, c Config) (*Sink, error) {
	l, err := New(s, c, paxos.LogState{})
	return &Sink{log: l, store: s}, err
}

// Add adds a record. It may be on disk only after Close.
func (s *Sink) Add(r *paxos.Record) error {
	if s.log.Room() < outbox.LogSize(len(r.Data)) {
		if err := s.Close(); err != nil {
			return err
		}
	}
	s.log.Append([]paxos.Record{*r}, 0)
	return nil
}

// Close writes the pending records, and closes the log with an empty group commit. After an error
// the log must not be used.
func (s *Sink) Close() error {
	for {
		op, ok := s.log.Next(s.now)
		if !ok {
			at := s.log.IdleAt()
			if at == math.MaxInt64 {
				return nil
			}
			s.now = at
			continue
		}
		err := op.Do(s.store)
		s.log.Done(s.now, err)
		if err != nil {
			return err
		}
	}
}

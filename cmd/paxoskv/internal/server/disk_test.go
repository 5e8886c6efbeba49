package server

import (
	"context"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/replica"
)

// An error about a full window also names the full disk, and reads still work.
func TestErrorsNameTheFullDisk(t *testing.T) {
	s, full := New(Config{}), "the disk of replica 2 is full: "+freeSpace
	s.disks.full.Store(&full)
	s.disks.stopped.Store(true)
	for own, named := range map[string]string{"": full, "its own": "its own"} {
		want := "CLUSTERDOWN window full; " + named
		why := &replica.Error{Cause: context.Canceled, Diagnosis: "window full", FullDisk: own}
		_, err := s.runWatched(writes, func() (store.Result, error) {
			return store.Result{}, errDown{reason(why)}
		})
		if err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	s.quorum.find()
	for how, want := range map[access]error{reads: nil, writes: errFullDisk{full}} {
		_, err := s.runWatched(how, func() (store.Result, error) { return store.Result{}, nil })
		if err != want {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

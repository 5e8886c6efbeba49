package store

import "wirepaxos/cmd/paxoskv/internal/feature"

// Each write gives its key the next version of the store. A missing key has the latest version of
// the removed keys with a similar hash: see database.removed.
//
// From feature.EndedKeys on, an expiry takes the version that follows the key's last write. So the
// version changes when the key ends, and not again when it is removed. The removal of a million
// old keys also produces no version that is new to a client that watches a missing key.

// watchedMissing marks the Watch.Version of a key that was missing. The other bits hold the highest
// version that the key can get without a further write.
const watchedMissing = 1 << 63

// Version returns the version of a key. It changes when the key does.
//
//go:noinline
func (store *Store) Version(database int, key []byte) uint64 {
	s := datasetOf(store)
	d := &s.databases[database]
	at := d.keys.get(borrow(key))
	switch {
	case !at.exists():
		return d.lastRemoval(borrow(key))
	case s.hasEnded(at) && s.level >= feature.EndedKeys:
		return d.versionAtEnd(at)
	}
	return at.version()
}

// versionAtEnd returns the version that a key has once it has ended.
func (d *database) versionAtEnd(s slot) uint64 { return max(s.version()+1, d.lastRemoval(s.key())) }

// Watch returns what a transaction needs to tell whether a key has changed. It retains key.
//
//go:noinline
func (store *Store) Watch(database int, key []byte) Watch {
	s := datasetOf(store)
	w := Watch{Database: database, Key: key, Version: s.Version(database, key)}
	if s.level >= feature.EndedKeys && !s.live(database, borrow(key)).exists() {
		w.Version = watchedMissing | (s.changes + 1)
	}
	return w
}

// outdated reports whether a watched key has changed.
func (s *dataset) outdated(w Watch) bool {
	version := s.Version(w.Database, w.Key)
	if w.Version&watchedMissing == 0 || s.level < feature.EndedKeys {
		return version != w.Version
	}
	return s.live(w.Database, borrow(w.Key)).exists() || version > w.Version&^watchedMissing
}

// touchMissing outdates every Watch of a key that is missing in a database, or will end there.
// SWAPDB needs that, since the keys that it brings keep their old versions.
func (s *dataset) touchMissing(d *database) {
	if old := d.removed; s.undo.number != 0 {
		s.undo.add(func() { d.removed = old })
	}
	s.changes++
	d.noteAllRemoved(s.changes + 1)
}

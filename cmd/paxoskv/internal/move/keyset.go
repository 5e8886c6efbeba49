package move

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/rdb"
)

// key names a key of a database.
type key struct {
	database int
	name     string
}

func (k key) String() string { return (&rdb.Key{Database: k.database, Name: k.name}).Where() }

// keySet has the names of keys by database. It has no entry for a database without any.
type keySet map[int]map[string]struct{}

func (s keySet) has(k key) bool {
	_, found := s[k.database][k.name]
	return found
}

func (s keySet) add(k key) {
	if s[k.database] == nil {
		s[k.database] = map[string]struct{}{}
	}
	s[k.database][k.name] = struct{}{}
}

func (s keySet) remove(k key) {
	delete(s[k.database], k.name)
	if len(s[k.database]) == 0 {
		delete(s, k.database)
	}
}

func (s keySet) swap(a, b int) {
	s[a], s[b] = s[b], s[a]
	maps.DeleteFunc(s, func(_ int, names map[string]struct{}) bool { return names == nil })
}

// firstOf returns a key of the set that a write in a database may read.
func (s keySet) firstOf(e effect, database int) (key, bool) {
	if n := slices.IndexFunc(e.reads, s.has); n >= 0 {
		return e.reads[n], true
	}
	for _, prefix := range e.prefixes {
		for name := range s[database] {
			if strings.HasPrefix(name, prefix) {
				return key{database, name}, true
			}
		}
	}
	return key{}, false
}

func (s keySet) size() (n int64) {
	for _, names := range s {
		n += int64(len(names))
	}
	return n
}

// maxListed is how many keys a message names.
const maxListed = 20

// String names the first keys in order, and counts the rest.
func (s keySet) String() string {
	var listed []string
	for _, database := range slices.Sorted(maps.Keys(s)) {
		for _, name := range slices.Sorted(maps.Keys(s[database])) {
			if len(listed) == maxListed {
				return fmt.Sprintf("%s and %d more", strings.Join(listed, ", "), s.size()-maxListed)
			}
			listed = append(listed, key{database, name}.String())
		}
	}
	return strings.Join(listed, ", ")
}

package store

import (
	"maps"
	"slices"
	"strconv"
)

// Board has values that the servers keep for each other, by name, from feature.Board on. Unlike a
// note, a value also reaches a replica that starts later or installs a snapshot. The store does not
// interpret them. A Board never changes: each Post makes a new one.
type Board map[string]string

// postCommand names a control request.
const postCommand = "paxoskv:post"

// Post returns the request that sets a value of the board. An empty value removes the name.
func Post(name, value string) *Request { return postRequest(name, value, 0) }

// PostFence is Post for a value that servers must know before they submit a request. It begins a
// new Edition.
func PostFence(name, value string) *Request { return postRequest(name, value, 1) }

func postRequest(name, value string, fences uint64) *Request {
	var w encoder
	w.text(name)
	w.text(value)
	w.number(fences)
	return controlRequest(postCommand, w.data)
}

// fencesName is the name under which a board counts its fences.
const fencesName = ""

// Edition counts the fences from 1. The store does not run a request that names an earlier edition:
// its result is Unfinished, without a reply.
func (b Board) Edition() uint64 {
	fences, _ := strconv.ParseUint(b[fencesName], 10, 64) // none at first
	return fences + 1
}

// post applies a Post.
func (s *dataset) post(d *decoder) {
	s.board = s.board.with(d)
	if d.number() != 0 {
		s.board[fencesName] = strconv.FormatUint(s.board.Edition(), 10)
	}
	s.notifyPosted(false)
}

func (s *dataset) notifyPosted(isRestored bool) {
	s.edition = s.board.Edition()
	if s.Posted != nil {
		s.Posted(s.board, isRestored)
	}
}

// with returns a board that also has the name and the value in d.
func (b Board) with(d *decoder) Board {
	name := string(d.bytes())
	value := string(d.bytes())
	if d.failed {
		return b
	}
	changed := Board{}
	maps.Copy(changed, b)
	changed[name] = value
	if value == "" {
		delete(changed, name)
	}
	return changed
}

// save writes a record for each name.
func (b Board) save(w *encoder, flush func() bool) {
	for _, name := range slices.Sorted(maps.Keys(b)) {
		w.number(recordPost)
		w.text(name)
		w.text(b[name])
		flush()
	}
}

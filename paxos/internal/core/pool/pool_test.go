package pool

import (
	"bytes"
	"testing"
)

const largest = 1000

// newPool returns a pool of eight blocks, each with room for two of the largest values.
func newPool() *Pool { return New(make([]byte, 16*footprint(largest)), 100, largest) }

func TestFreedBlocksAreUsedFirst(t *testing.T) {
	p, used := newPool(), map[*byte]bool{}
	for range 100 {
		used[&p.Alloc(largest)[0]] = true
		p.Recycle()
	}
	if len(used) != 4 {
		t.Errorf("values that die young use %d places, want those of two blocks", len(used))
	}
}

func TestHeldBytesStay(t *testing.T) {
	p := newPool()
	p.OnFree = func(block []byte) { clear(block) }
	value := p.Prepend(0, []byte("value"))
	p.Release(p.Hold(value))
	for p.Alloc(largest) != nil {
	}
	ref := p.Hold(value) // through a view, after the last reference
	p.Recycle()
	if string(p.View(ref, 5)) != "value" || !p.Stale(ref) || p.Stale(p.Hold(p.Alloc(largest))) {
		t.Errorf("the oldest value is %q, and must be the only stale one", value)
	}
	p.Release(ref)
	p.Recycle()
	p.Alloc(largest)
	p.Alloc(largest) // opens that block again
	defer func() {
		if recover() == nil {
			t.Error("a released reference can be read")
		}
	}()
	p.View(ref, 5)
}

func TestHeadroomIsUsedOnce(t *testing.T) {
	p := newPool()
	value := p.Alloc(200)
	inner, first, second := p.Prepend(20, value[64:]), p.Prepend(20, value), p.Prepend(20, value)
	if &first[20] != &value[0] || &second[20] == &value[0] || &inner[20] == &value[64] {
		t.Error("only the first Prepend to a whole allocation may write before it")
	}
}

func TestPlacedBytesAreWrittenOnce(t *testing.T) {
	p := newPool()
	place := func(b string, offset int) []byte {
		return p.Place(1, bytes.Repeat([]byte(b), 2), offset, 6)
	}
	value := p.Enclosing(place("a", 0), 0, 6)
	early, second, again := place("x", 4), place("b", 2), place("y", 2)
	last, late := place("c", 4), place("z", 4)
	if string(value) != "aabbcc" || &second[0] != &value[2] || &last[0] != &value[4] ||
		p.Contains(early) || p.Contains(again) || p.Contains(late) {
		t.Errorf("the value is %q: only fragments in order may be placed", value)
	}
}

func TestAbandonedFragmentsFreeTheirBlocks(t *testing.T) {
	p := newPool()
	for sender := range maxSenders {
		if !p.Contains(p.Place(sender, []byte("a"), 0, largest)) {
			t.Fatalf("no room for sender %d", sender)
		}
		p.Recycle()
	}
}

package store

import "github.com/tidwall/btree"

// Large lists and sorted sets are B-trees that can be indexed by position.

func newOrdered[T any](less func(a, b T) bool) *btree.BTreeG[T] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

// visit calls fn for the elements at indexes [from, to), backwards if reversed, until fn returns
// false.
func visit[T any](tree *btree.BTreeG[T], from, to int, reversed bool, fn func(T) bool) {
	if from >= to {
		return
	}
	left := to - from
	count := func(element T) bool {
		left--
		return fn(element) && left > 0
	}
	if reversed {
		last, _ := tree.GetAt(to - 1)
		tree.Descend(last, count)
	} else {
		first, _ := tree.GetAt(from)
		tree.Ascend(first, count)
	}
}

// minCut is the number of elements from which cut is faster than removing them one by one.
const minCut = 16

// cut removes the elements at indexes [from, to). It drops whole subtrees.
func cut[T any](tree *btree.BTreeG[T], from, to int) {
	if from >= to {
		return
	}
	first, _ := tree.GetAt(from)
	last, _ := tree.GetAt(to - 1)
	tree.DeleteRange(first, last, &btree.DeleteRangeOptions{NoReturn: true, MaxInclusive: true})
}

// window is like span for collections. Unlike for strings, the range is empty if last is before the
// start.
func window(first, last int64, length int) (from, to int) {
	if last < -int64(length) {
		return 0, 0
	}
	start, end := span(first, last, int64(length))
	return int(start), int(end)
}

// parseWindow reads two numbers for window.
func parseWindow(args [][]byte) (first, last int64, err error) {
	first, err = parseInt(args[0])
	if err == nil {
		last, err = parseInt(args[1])
	}
	return first, last, err
}

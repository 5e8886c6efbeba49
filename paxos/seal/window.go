package seal

// windowWords is the size of a window in 64-bit words, a power of two. A frame is accepted if it is
// at most 4,032 numbers late.
const windowWords = 64

// window is the anti-replay window of a stream (RFC 6479). The zero value is empty.
type window struct {
	top   uint64 // highest number received
	words [windowWords]uint64
}

// take records number n. It returns false if n is a replay, or too old to tell.
func (w *window) take(n uint64) bool {
	last, at := w.top/64, n/64
	switch {
	case at > last:
		for i := last + 1; i <= at && i <= last+windowWords; i++ {
			w.words[i%windowWords] = 0
		}
	case last-at >= windowWords:
		return false
	}
	w.top = max(w.top, n)
	word, bit := &w.words[at%windowWords], uint64(1)<<(n%64)
	if *word&bit != 0 {
		return false
	}
	*word |= bit
	return true
}

// takeAll records all numbers up to n in an empty window.
func (w *window) takeAll(n uint64) {
	for i := range w.words {
		w.words[i] = 1<<64 - 1
	}
	w.top, w.words[n/64%windowWords] = n, (1<<64-1)>>(63-n%64)
}

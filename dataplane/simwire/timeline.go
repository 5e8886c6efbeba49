package simwire

// Timeline is an event queue ordered by time, with ties in insertion order. It is a 4-ary heap.
type Timeline[T any] struct {
	heap  []timed[T]
	added uint64
}

type timed[T any] struct {
	at    int64
	order uint64
	what  T
}

func (a *timed[T]) before(b *timed[T]) bool {
	return a.at < b.at || a.at == b.at && a.order < b.order
}

// Len returns the number of pending events.
func (l *Timeline[T]) Len() int { return len(l.heap) }

// Next returns the time of the earliest event. ok is false if there is none.
func (l *Timeline[T]) Next() (at int64, ok bool) {
	if len(l.heap) == 0 {
		return 0, false
	}
	return l.heap[0].at, true
}

// Add schedules an event.
func (l *Timeline[T]) Add(at int64, what T) {
	l.added++
	e := timed[T]{at, l.added, what}
	l.heap = append(l.heap, e)
	i := len(l.heap) - 1
	for i > 0 {
		parent := (i - 1) / 4
		if !e.before(&l.heap[parent]) {
			break
		}
		l.heap[i] = l.heap[parent]
		i = parent
	}
	l.heap[i] = e
}

// Take removes and returns the earliest event. The timeline must not be empty.
func (l *Timeline[T]) Take() T {
	first := l.heap[0].what
	size := len(l.heap) - 1
	e := l.heap[size]
	l.heap[size] = timed[T]{}
	l.heap = l.heap[:size]
	i := 0
	for {
		earliest := 4*i + 1
		if earliest >= size {
			break
		}
		for child := earliest + 1; child < min(4*i+5, size); child++ {
			if l.heap[child].before(&l.heap[earliest]) {
				earliest = child
			}
		}
		if !l.heap[earliest].before(&e) {
			break
		}
		l.heap[i] = l.heap[earliest]
		i = earliest
	}
	if size > 0 {
		l.heap[i] = e
	}
	return first
}

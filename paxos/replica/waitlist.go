package replica

import "sync/atomic"

// waitlist is a FIFO of requests with many producers and one consumer, the loop.
type waitlist struct {
	arrived atomic.Pointer[request] // the newest; each one's next is older
	prompt  func()                  // wakes the loop

	first, last *request // that were collected; they belong to the loop
}

// add adds a request. Only the one that finds the list empty has to wake the loop.
func (w *waitlist) add(r *request) {
	if w.push(r) {
		w.prompt()
	}
}

// push is add for the loop. It reports whether the list was empty.
func (w *waitlist) push(r *request) (first bool) {
	older := w.arrived.Load()
	for r.next = older; !w.arrived.CompareAndSwap(older, r); r.next = older {
		older = w.arrived.Load()
	}
	return older == nil
}

// collect appends the new arrivals to the loop's list, and returns the first of them.
func (w *waitlist) collect() (first *request) {
	newest := w.arrived.Swap(nil)
	if newest == nil {
		return nil
	}
	for r := newest; r != nil; {
		older := r.next
		r.next = first
		first = r
		r = older
	}
	w.append(first, newest)
	return first
}

func (w *waitlist) append(first, last *request) {
	if w.last == nil {
		w.first = first
	} else {
		w.last.next = first
	}
	w.last = last
}

func (w *waitlist) prepend(r *request) {
	r.next, w.first = w.first, r
	if w.last == nil {
		w.last = r
	}
}

// prependAll puts the collected requests of another list first.
func (w *waitlist) prependAll(other *waitlist) {
	if other.first != nil {
		w.prepend(other.last)
		w.first = other.first
	}
}

// drop removes the first request.
func (w *waitlist) drop() {
	r := w.first
	w.first, r.next = r.next, nil
	if w.first == nil {
		w.last = nil
	}
}

// fail ends the requests of clients that wait, with ErrNotApplied.
func (w *waitlist) fail(why error) {
	w.collect()
	r := w.first
	w.first, w.last = nil, nil
	for r != nil {
		next, state := r.next, uint32(sent)
		r.next = nil
		if r.read != nil {
			state = reading // its caller waits for the result
		}
		if r.internal {
			w.append(r, r)
		} else if r.state.CompareAndSwap(waiting, state) {
			r.finish(nil, &Error{Outcome: ErrNotApplied, Cause: why})
		}
		r = next
	}
}

package paxos

// promise tracks which pages of one acceptor's Promise have arrived. The promise counts once they
// cover everything from the first instance of the Prepare on.
//
// Pages overtake one another, so those that arrive early are kept too. Otherwise a long promise
// would take many retries, and several proposers could preempt each other without end.
type promise struct {
	next  Instance // pages cover everything below
	pages int      // that arrived since the last Prepare
	done  bool     // all pages have arrived
	keeps bool     // the acceptor has also answered a heartbeat, so it keeps the log's clock
	early [maxExtraPrepares + 1]pageRange
	n     int // of early

	ahead    Instance // where the next Prepare begins
	extra    int      // Prepares that may be in flight besides the first
	activeAt Time     // when next rose last, or the pages from there on were asked for
}

// pageRange is the range [from, until) of a page; the last page covers everything above too.
type pageRange struct {
	from, until Instance
	last        bool
}

// cover notes a page. Early pages that touch are kept as one range. One that finds no free range is
// dropped and asked for again.
func (r *promise) cover(from, until Instance, last bool) {
	r.pages++
	kept := r.early[:0]
	for _, e := range r.early[:r.n] {
		if e.from > until || e.until < from {
			kept = append(kept, e)
		} else {
			from, until, last = min(from, e.from), max(until, e.until), last || e.last
		}
	}
	if from <= r.next {
		r.next, r.done = max(r.next, until), r.done || last
	} else if len(kept) < len(r.early) {
		kept = append(kept, pageRange{from, until, last})
	}
	r.n = len(kept)
}

func (r *promise) isDone() bool { return r.done }

package dataplane

const (
	// lingerNs is how long a loop of IdleBlock polls before it sleeps, while work comes briskly.
	lingerNs = 50_000

	// hostBriskNs is the longest short pause of a loop that serves an application's sockets. Its
	// pauses include a client's round trip. They are long while all sleep, and short once all poll.
	hostBriskNs = 500_000

	// A busy thread keeps an offered core for its whole time slice, but gives way to one that wakes
	// up. So after an offer that took lostNs, a loop only sleeps for a while: leastShyNs, and twice
	// as long each time that the next offers fare no better.
	lostNs     = 1_000_000
	leastShyNs = 32 * lostNs
	mostShyNs  = 32 * leastShyNs
)

// linger decides whether a loop without work polls on for a moment, and offers its core between two
// cycles. If the next frame comes meanwhile, its sender has nobody to wake, and no core has gone
// idle. A loop lingers only after a pause that was short, so an idle one never does.
type linger struct {
	briskNs  int64 // the longest short pause; 0: twice lingerNs
	since    int64 // the first cycle without work; 0: the last one had work
	brisk    bool  // the last pause was short
	shyUntil int64
	shyNs    int64 // the last time
}

// worked follows a cycle with work. A pause that the loop slept through includes waking up, so it
// counts as short up to twice lingerNs.
func (g *linger) worked(now int64) {
	if g.since != 0 {
		g.brisk, g.since = now-g.since < max(g.briskNs, 2*lingerNs), 0
	}
}

// stays follows a cycle without work, and reports whether the loop polls on.
func (g *linger) stays(now int64) bool {
	if g.since == 0 {
		g.since = now
	}
	return g.brisk && now-g.since < lingerNs && now >= g.shyUntil
}

// offered notes how long an offer of the core took.
func (g *linger) offered(from, to int64) {
	if to-from < lostNs {
		return
	}
	if from-g.shyUntil > leastShyNs {
		g.shyNs = 0
	}
	g.shyNs = min(max(leastShyNs, 2*g.shyNs), mostShyNs)
	g.shyUntil = to + g.shyNs
}

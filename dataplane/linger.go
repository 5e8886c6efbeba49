package dataplane

const (
	// lingerNs is how long a loop of IdleBlock polls before it sleeps, while work comes briskly.
	// It covers a client's round trip, and the processing of a burst by a loop on another core.
	lingerNs = 250_000

	// briskPauses is how many short pauses in a row make work brisk. A heartbeat and its answers
	// make fewer, as does a single value: under a light load a loop does not spin after each.
	briskPauses = 3

	// A busy thread keeps an offered core for its whole time slice, but gives way to one that wakes
	// up. So a loop keeps an account of its offers. One that takes slowLingers times as long as the
	// loop polls costs its time. Any other earns about what a wake-up costs, up to mostCreditNs.
	slowLingers  = 4
	earnedNs     = 4_000
	mostCreditNs = 16_000_000

	// A loop in debt only sleeps for a while: leastShyNs, and shyGrowth times as long each time
	// that it gets into debt again before its account was full.
	leastShyNs = 32_000_000
	shyGrowth  = 4
	mostShyNs  = 32 * leastShyNs
)

// linger decides whether a loop without work polls on for a moment, and offers its core between two
// cycles. If the next frame comes meanwhile, its sender has nobody to wake, and no core has gone
// idle. A loop lingers only after pauses that were short, so an idle one never does.
type linger struct {
	since    int64 // the first cycle without work; 0: the last one had work
	short    int   // pauses in a row, up to briskPauses
	lentNs   int64 // of this pause: offers that others took
	creditNs int64
	shyUntil int64
	shyNs    int64 // the last time
}

// worked follows a cycle with work. A pause that the loop slept through includes waking up, so it
// counts as short up to twice as long as the loop polls, beside lentNs.
func (g *linger) worked(now int64) {
	if g.since == 0 {
		return
	}
	if g.short = min(g.short+1, briskPauses); now-g.since-g.lentNs >= 2*lingerNs {
		g.short = 0
	}
	g.since = 0
}

// stays follows a cycle without work, and reports whether the loop polls on.
func (g *linger) stays(now int64) bool {
	if g.since == 0 {
		g.since, g.lentNs = now, 0
	}
	return g.short == briskPauses && now-g.since < lingerNs && now >= g.shyUntil
}

// offered notes how long an offer of the core took.
func (g *linger) offered(from, to int64) {
	if to-from >= lingerNs {
		g.lentNs += to - from
	}
	if to-from < slowLingers*lingerNs {
		g.earn(earnedNs)
		return
	}
	if g.creditNs -= to - from; g.creditNs < 0 {
		g.shyNs = min(max(leastShyNs, shyGrowth*g.shyNs), mostShyNs)
		g.creditNs, g.shyUntil = 0, to+g.shyNs
	}
}

func (g *linger) earn(ns int64) {
	if g.creditNs += ns; g.creditNs >= mostCreditNs {
		g.creditNs, g.shyNs = mostCreditNs, 0
	}
}

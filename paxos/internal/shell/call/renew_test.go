package call

import "testing"

// A caller replaces a connection before its key has protected too many frames in both directions.
func TestWornConnectionIsReplaced(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	r.check(t, r.start(c, "a"))
	p := &c.peers[0]
	first := p.ticket
	r.run(3 * probeNs / stepNs)
	if p.ticket != first {
		t.Fatal("a young connection was replaced")
	}
	p.sent = renewFrames - p.top
	r.run(3 * probeNs / stepNs)
	r.check(t, r.start(c, "b"))
	if p.ticket == first || p.sent >= renewFrames/2 {
		t.Errorf("the connection goes on, after %d frames", p.sent)
	}
}

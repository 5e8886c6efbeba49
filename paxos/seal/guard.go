package seal

import (
	"crypto/cipher"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// Config configures a Guard.
type Config struct {
	Cluster     paxos.Cluster
	Group       paxos.Group
	Incarnation paxos.Incarnation // later starts of a node have higher ones
	Clients     paxos.NodeSet     // client-only nodes
	Keys        Keys
	Encrypt     bool // also if the key file does not say so
}

// Guard authenticates a process's outgoing frames and verifies incoming ones. It belongs to one
// loop.
type Guard struct {
	cfg          Config
	sendsPlain   bool
	acceptsPlain bool
	keepsFirst   bool // see Renew
	peers        [paxos.MaxNodes]peer
	// send ciphers, by sender and key owner; nil: not made yet
	sealing  [paxos.MaxNodes]*[paxos.MaxNodes]*keyring
	derivers [maxKeys][paxos.MaxNodes]*deriver // by key and owner; nil: not made yet, or impossible
	shares   uint64                            // numbers the shared parts; never reset
	scratch  scratch
}

// peer is the receive state for one sender.
type peer struct {
	start   paxos.Incarnation // the incarnation whose frames are accepted
	highest paxos.Incarnation // that was ever accepted
	windows [paxos.MaxNodes]*window
	opening []opening // ciphers of that incarnation
	by      int       // the key of the last frame, from 1; 0: none since the keys changed
	counts  Counts

	// multicast has the highest number that was accepted on the multicast stream of each former
	// incarnation that used it.
	multicast map[paxos.Incarnation]uint64

	otherStart paxos.Incarnation // last one seen by Authentic; 0: none since the keys changed
	other      opening           // ciphers of otherStart
}

// Counts counts the dropped frames that claim one sender.
type Counts struct {
	Forged   uint64 `json:"forged,omitempty"`   // the tag matches no accepted key
	Plain    uint64 `json:"plain,omitempty"`    // unauthenticated
	Replayed uint64 `json:"replayed,omitempty"` // rejected by the anti-replay window
	// Earlier counts frames of an incarnation that awaits a challenge, since the last accepted one.
	Earlier uint64 `json:"earlier,omitempty"`
}

// opening holds the receive ciphers for one incarnation of a sender and one key owner.
type opening struct {
	owner paxos.NodeID
	by    [maxKeys]keyring // by key
	last  int              // the key that matched last
}

// New returns the guard of a process.
func New(c Config) *Guard {
	g := &Guard{cfg: c}
	g.SetKeys(c.Keys)
	return g
}

// SetKeys rotates the keys. It keeps the anti-replay state.
func (g *Guard) SetKeys(keys Keys) {
	g.cfg.Keys = keys
	g.sendsPlain, g.acceptsPlain = keys[0] == Plain, slices.Contains(keys, Plain)
	clear(g.sealing[:])
	clear(g.derivers[:])
	for i := range g.peers {
		g.peers[i].by, g.peers[i].opening, g.peers[i].otherStart = 0, nil, 0
	}
}

// owner returns the client whose key authenticates a frame, or 0 for the cluster's key. A client's
// key is for what it sends, and for what is sent to it alone.
func (g *Guard) owner(from paxos.NodeID, to paxos.NodeSet) paxos.NodeID {
	switch {
	case g.cfg.Clients.Has(from):
		return from
	case to&g.cfg.Clients == to && to.Len() == 1:
		return to.Least()
	}
	return 0
}

// cipherOf returns a sender's first cipher for the given key index and owner, or nil if that key is
// not valid for the owner.
func (g *Guard) cipherOf(key int, owner paxos.NodeID, s *sender) cipher.AEAD {
	m := &g.derivers[key][owner]
	if *m == nil {
		*m = g.cfg.Keys[key].deriverFor(owner)
		if *m == nil {
			return nil
		}
	}
	return (*m).cipherOf(s)
}

// Finish completes the frame that w has written into buf, and returns its length. from is a node of
// this process.
func (g *Guard) Finish(w *paxos.FrameWriter, buf []byte, from paxos.NodeID, to paxos.NodeSet) int {
	if g.sendsPlain {
		return w.Finish()
	}
	if g.Encrypts() {
		return g.encrypt(w, buf, buf[paxos.FrameHeaderSize:w.Len()], from, to)
	}
	n := w.FinishSealed()
	tag, number, covered := wire.SealParts(buf)
	g.sealer(from, to, number).Seal(tag[:0], number, nil, covered)
	return n
}

// encrypt is Finish for a guard that Encrypts. It reads the frame's messages from plaintext, which
// is their place in buf or lies outside buf.
func (g *Guard) encrypt(w *paxos.FrameWriter, buf, plaintext []byte, from paxos.NodeID,
	to paxos.NodeSet) int {
	n := w.FinishSealed()
	w.MarkEncrypted()
	_, number, _ := wire.SealParts(buf)
	g.scratch.encrypt(g.sealer(from, to, number), buf, plaintext)
	return n
}

// Open returns the reason to drop a valid frame with the header h, or DropNone. It decrypts in
// place, so a frame can be opened only once, and must not be forwarded afterwards.
func (g *Guard) Open(frame []byte, h *paxos.FrameHeader) paxos.Drop {
	return g.OpenInto(nil, frame, h)
}

// OpenInto is Open, but writes the messages of an encrypted frame to a buffer of their length,
// unless that is nil. It saves a copy if frame has spare capacity, which it then overwrites.
func (g *Guard) OpenInto(to, frame []byte, h *paxos.FrameHeader) paxos.Drop {
	p := &g.peers[h.Sender]
	if !wire.IsSealed(frame) {
		if !g.acceptsPlain {
			p.counts.Plain++
			return wire.DropPlain
		}
		p.by = 1 + slices.Index(g.cfg.Keys, Plain)
		return paxos.DropNone
	}
	if g.NeedsChallenge(h) {
		p.counts.Earlier++
		return wire.DropReplay
	}
	by := g.verify(p, to, frame, h)
	if by < 0 {
		p.counts.Forged++
		return wire.DropSeal
	}
	if !p.window(h.Stream).take(h.Number) {
		p.counts.Replayed++
		return wire.DropReplay
	}
	p.by, p.counts.Earlier = 1+by, 0
	return paxos.DropNone
}

// verify returns the index of the key under which a frame's tag verifies, or -1. An authentic
// frame of a new incarnation resets the sender's anti-replay windows.
func (g *Guard) verify(p *peer, to, frame []byte, h *paxos.FrameHeader) int {
	owner := g.owner(h.Sender, h.Nodes())
	if h.Incarnation == p.start {
		for i := range p.opening {
			if o := &p.opening[i]; o.owner == owner {
				return o.verify(to, frame, &g.scratch)
			}
		}
	}
	o := g.newOpening(owner, h)
	by := o.verify(to, frame, &g.scratch)
	if by >= 0 && h.Incarnation != p.start {
		p.restart(h.Incarnation)
	}
	if h.Incarnation == p.start { // cache after a forgery too, so that the next costs less
		p.opening = append(p.opening, o)
	}
	return by
}

// restart accepts another incarnation from now on.
func (p *peer) restart(next paxos.Incarnation) {
	if w := p.windows[multicastStream]; w != nil && *w != (window{}) {
		if p.multicast == nil {
			p.multicast = map[paxos.Incarnation]uint64{}
		}
		p.multicast[p.start] = w.top
	}
	p.start, p.highest, p.opening = next, max(p.highest, next), p.opening[:0]
	for _, w := range p.windows {
		if w != nil {
			*w = window{}
		}
	}
}

// multicastStream is the stream of frames to the multicast address.
const multicastStream = 0

// NeedsChallenge reports whether a frame is of another incarnation than the accepted one, and not
// above all that were accepted. It may be a replay, or from a node whose clock went back.
func (g *Guard) NeedsChallenge(h *paxos.FrameHeader) bool {
	p := &g.peers[h.Sender]
	return h.Incarnation != p.start && h.Incarnation <= p.highest
}

// Admit accepts the incarnation of an authentic frame that answered a fresh challenge. Its frames
// count from the next one on, so none that was recorded before is accepted.
func (g *Guard) Admit(h *paxos.FrameHeader) {
	if !g.NeedsChallenge(h) {
		return
	}
	p := &g.peers[h.Sender]
	p.restart(h.Incarnation)
	p.window(h.Stream).takeAll(h.Number)
	if top, ok := p.multicast[h.Incarnation]; ok {
		p.window(multicastStream).takeAll(top)
	}
}

func (g *Guard) newOpening(owner paxos.NodeID, h *paxos.FrameHeader) opening {
	o := opening{owner: owner}
	for i := range g.cfg.Keys {
		o.by[i] = g.keyringOf(i, owner, sender{h.Cluster, h.Group, h.Sender, h.Incarnation})
	}
	return o
}

// verify tries each key, starting with the last match.
func (o *opening) verify(to, frame []byte, s *scratch) int {
	for i := range o.by {
		k := (o.last + i) % maxKeys
		if o.by[k].first == nil {
			continue
		}
		if s.open(&o.by[k], to, frame) {
			o.last = k
			return k
		}
	}
	return -1
}

// window returns the window of a stream.
func (p *peer) window(stream uint32) *window {
	w := &p.windows[stream%paxos.MaxNodes] // streams are named after nodes
	if *w == nil {
		*w = new(window)
	}
	return *w
}

// Heard is the authentication status of a peer's frames.
type Heard struct {
	// Key is the line of the key file that matched the last frame: "send", "take", or PlainLine for
	// an unauthenticated frame. It is empty if none came since the keys changed.
	Key string `json:"key,omitempty"`
	Counts
}

// Lines returns the lines of the key file, as Heard names them.
func (g *Guard) Lines() (lines []string) {
	for i := range g.cfg.Keys {
		lines = append(lines, g.cfg.Keys.Line(i))
	}
	return lines
}

// Heard returns the authentication status of a node's frames.
func (g *Guard) Heard(id paxos.NodeID) Heard {
	p := &g.peers[id]
	h := Heard{Counts: p.counts}
	if p.by > 0 {
		h.Key = g.cfg.Keys.Line(p.by - 1)
	}
	return h
}

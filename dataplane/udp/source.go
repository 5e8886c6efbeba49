package udp

import (
	"math/rand/v2"
	"net/netip"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
)

const (
	flowBits = 10 // the port remembers 1<<flowBits senders that are no peers

	// listedBackoff is how many messages leave without the listed address after the kernel has
	// refused a source. The machine may get that address at any time.
	listedBackoff = 32
)

// matching is the state of MatchSources.
type matching struct {
	peers   []flow              // by Peer
	others  [1 << flowBits]flow // by a hash of the remote address
	listed  netip.Addr
	backoff int        // messages until listed is tried again
	latest  netip.Addr // the destination of the last datagram
}

// flow records the local address to which a remote one has sent last.
type flow struct {
	remote sockaddr
	local  netip.Addr
}

// MatchSources makes a port on 0.0.0.0 or :: send to each address from the local address at which
// that one has reached it. Otherwise the kernel chooses by the route, and on a machine with several
// addresses peers and firewalls may not know its choice. Until a peer is heard, the source is
// listed, if that is valid and the machine has it. On any other port MatchSources does nothing.
func (p *Port) MatchSources(listed netip.Addr) {
	if !p.local.Addr().IsUnspecified() {
		return
	}
	level, option := unix.SOL_IP, unix.IP_PKTINFO
	if p.local.Addr().Is6() {
		level, option = unix.SOL_IPV6, unix.IPV6_RECVPKTINFO
	}
	if err := setOption(p.fd, level, option, 1); err != nil {
		p.info.Note = joinNotes(p.info.Note,
			"the kernel chooses the source address: no IP_PKTINFO: "+err.Error())
		return
	}
	p.matching = &matching{peers: make([]flow, len(p.peers.names)), listed: listed.Unmap()}
}

func (m *matching) other(remote *sockaddr) *flow {
	return &m.others[remote.key()*hashFactor>>(64-flowBits)]
}

// learnSource records the addresses of a received datagram.
func (p *Port) learnSource(remote *sockaddr, local netip.Addr) {
	m := p.matching
	f := m.other(remote)
	if peer := p.peers.find(remote); peer != dataplane.NoPeer {
		f = &m.peers[peer]
	}
	*f, m.latest = flow{*remote, local}, local
}

// flowTo returns the flow of a peer's present address, or nil if that was not heard.
func (p *Port) flowTo(peer dataplane.Peer) *flow {
	remote := &p.peers.names[peer]
	for _, f := range [...]*flow{&p.matching.peers[peer], p.matching.other(remote)} {
		if f.remote == *remote {
			return f
		}
	}
	return nil
}

// setSources gives the messages of a flush their source addresses.
func (p *Port) setSources() {
	rest := p.queue.frames
	for i := range p.tx.messages {
		if from := p.sourceFor(rest[0].peer); from.IsValid() {
			p.tx.setSource(i, from, p.local.Addr().Is6())
		}
		rest = rest[p.tx.frames[i]:]
	}
}

// sourceFor returns the source of the next message to a peer, or none to let the kernel choose.
func (p *Port) sourceFor(peer dataplane.Peer) netip.Addr {
	if f := p.flowTo(peer); f != nil {
		return f.local
	}
	m, to := p.matching, p.PeerAddr(peer).IP.Addr()
	m.backoff = max(m.backoff-1, 0)
	if m.backoff == 0 && reaches(m.listed, to) {
		return m.listed
	}
	// The peer may itself send from a wrong address, and so look unknown. The last datagram may
	// also be from another network. Hence both its destination and the kernel's choice get a try.
	if reaches(m.latest, to) && rand.N(2) == 0 {
		return m.latest
	}
	return netip.Addr{}
}

func reaches(from, to netip.Addr) bool {
	return from.BitLen() == to.BitLen() && from.IsLoopback() == to.IsLoopback()
}

// sendWithoutSource repeats a flush that may have failed because the machine lacks the source of
// the first message. It returns the number of frames sent.
func (p *Port) sendWithoutSource(errno unix.Errno) int {
	if errno != unix.ENETUNREACH && errno != unix.EINVAL || !p.tx.clearSource() {
		return 0
	}
	p.counters.TxSyscalls++
	sent, _ := p.tx.send(p.fd)
	if sent == 0 { // the source was not the cause
		return 0
	}
	if f := p.flowTo(p.queue.frames[0].peer); f != nil {
		*f = flow{}
	}
	p.matching.backoff, p.matching.latest = listedBackoff, netip.Addr{}
	return p.tx.framesIn(sent)
}

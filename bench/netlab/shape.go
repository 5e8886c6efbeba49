package netlab

import (
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"time"
)

// Link is the emulated link between a host and the switch. A frame passes the sender's link and
// then the receiver's. The zero Link changes nothing.
type Link struct {
	RTT  time.Duration // to every other host; between two links the longer one counts
	Rate int64         // bits a second in each direction, with Ethernet headers; 0: no limit
	Deep bool          // add 200 ms at Rate to the default tail-drop queue of 64 KiB
	MTU  int           // path MTU: longer frames are dropped silently; 0: no limit
}

const (
	shallowQueueBytes = 64 << 10
	deepQueueNs       = 200e6
	ethernetHeader    = 14
)

// links are the links of all hosts, by slot.
type links struct {
	of       [MaxHosts]Link
	shaped   uint64 // a bit for each host behind a link that is not the zero Link
	together uint64 // a bit for each host that shares the link of[shared]
	shared   int
}

// SetLinks replaces the links of all hosts. A host that is not in the map gets the zero Link. The
// hosts in together reach each other directly, and share the link of the first. Only the lab's
// owner may call it: its process emulates the links.
func (l *Lab) SetLinks(byHost map[string]Link, together ...string) error {
	all := &links{}
	for host, link := range byHost {
		slot, err := l.slot(host)
		if err != nil {
			return err
		}
		if link.RTT < 0 || link.RTT > MaxDelay || link.Rate < 0 || link.MTU < 0 {
			return fmt.Errorf("lab %s: host %s: link %+v: want nothing negative, and a round trip "+
				"of at most %v", l.name, host, link, MaxDelay)
		}
		if link != (Link{}) {
			all.of[slot] = link
			all.shaped |= 1 << slot
		}
	}
	for i, host := range together {
		slot, err := l.slot(host)
		if err != nil {
			return err
		}
		if i == 0 {
			all.shared = slot
		}
		all.together |= 1 << slot
		all.shaped |= all.shaped >> all.shared & 1 << slot
	}
	server := l.delayServer()
	return l.change(func(_ *state, cell *settings) error {
		if server == nil {
			return errors.New("only its owner can set links")
		}
		if err := cell.abilities().forFaults(Faults{DelayPPM: million}); err != nil {
			return err
		}
		server.links.Store(all)
		cell.setWord(settingShaped, all.shaped)
		cell.setWord(settingTogether, all.together)
		return nil
	})
}

// delayServer returns the server of the lab's owner, or nil.
func (l *Lab) delayServer() *delayServer {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.server
}

// site returns the slot whose link a host uses.
func (all *links) site(slot int) int {
	if all.together&(1<<slot) != 0 {
		return all.shared
	}
	return slot
}

// behind returns the subset of the receivers that a host reaches over a link.
func (all *links) behind(from int, ends uint64) uint64 {
	if all.together&(1<<from) != 0 {
		ends &^= all.together
	}
	if all.shaped&(1<<from) == 0 {
		ends &= all.shaped
	}
	return ends
}

// queue is one direction of a link: the time at which it will be empty.
type queue int64

// pass returns when a frame that arrives now has left the link, or false if the queue is full.
func (q *queue) pass(link *Link, now int64, size int) (int64, bool) {
	if link.Rate == 0 {
		return now, true
	}
	nsPerByte := 8e9 / float64(link.Rate)
	limit := int64(shallowQueueBytes * nsPerByte)
	if link.Deep {
		limit += deepQueueNs
	}
	left := max(int64(*q), now) + int64(float64(size)*nsPerByte)
	if left-now > limit {
		return 0, false
	}
	*q = queue(left)
	return left, true
}

// enter takes a frame through the sender's link, towards its receivers. All times derive from the
// frame's arrival at the switch, so a server that runs late drops no more frames and loses no rate.
func (s *delayServer) enter(now int64, f held, cell *settings) {
	all, counts := s.links.Load(), &s.counts[f.from]
	far := all.behind(f.from, f.ends)
	s.send(f.frame, f.from, f.ends&^far, cell)
	if far == 0 {
		return
	}
	copies := 1
	if uint64(rand.Uint32()) < cell.word(settingDuplicateBelow) {
		copies++
		counts.duplicated.Add(1)
	}
	site := all.site(f.from)
	for range copies {
		left, ok := s.up[site].pass(&all.of[site], now, len(f.frame))
		if !ok {
			counts.queueFull.Add(1)
			return
		}
		for ends := far; ends != 0; ends &= ends - 1 {
			to := bits.TrailingZeros64(ends)
			a, b := &all.of[site], &all.of[all.site(to)]
			if a.refuses(f.frame) || b.refuses(f.frame) {
				counts.tooLong.Add(1)
				continue
			}
			f.ends, f.step = 1<<to, (*delayServer).descend
			s.held.Add(left+int64(max(a.RTT, b.RTT)/2), f)
		}
	}
}

func (link *Link) refuses(frame []byte) bool {
	return link.MTU > 0 && len(frame)-ethernetHeader > link.MTU
}

// descend takes a frame through the link of its one receiver.
func (s *delayServer) descend(now int64, f held, _ *settings) {
	all := s.links.Load()
	site := all.site(bits.TrailingZeros64(f.ends))
	left, ok := s.down[site].pass(&all.of[site], now, len(f.frame))
	if !ok {
		s.counts[f.from].queueFull.Add(1)
		return
	}
	f.step = (*delayServer).arrive
	s.held.Add(left, f)
}

func (s *delayServer) arrive(_ int64, f held, cell *settings) {
	s.send(f.frame, f.from, f.ends, cell)
}

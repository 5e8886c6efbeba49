package rig

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/dataplane/header"
	"wirepaxos/internal/netlist"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/stranger"
)

// attackerHost is the attacker's host in a lab. It reaches the cluster only over its link.
const attackerHost = "stranger"

// checkAttacker rejects configurations in which the attacker's frames cannot be counted.
func (c *Config) checkAttacker() error {
	why := ""
	switch {
	case c.Stranger == 0:
		return nil
	case c.Stranger < 0 || c.Stranger > 1e6:
		why = "want 1 to 1000000 frames a second"
	case c.Transport == cluster.TransportMem:
		why = "memory has no segment that an attacker could be on: use --transport afxdp or udp"
	case c.Strikes.Any():
		why = "a process that is killed takes its counts with it: leave one out"
	case c.Groups > 1 || c.Multicast != "false" || c.Layout == LayoutSharedNIC:
		why = "its frames are counted with one group, without --multicast, and in other layouts " +
			"than " + LayoutSharedNIC
	default:
		return nil
	}
	return fmt.Errorf("stranger %d: %s", c.Stranger, why)
}

// intruder runs the simulated attacker on its host.
type intruder struct {
	stranger *stranger.Stranger
	socket   int                                             // AF_PACKET
	headers  int                                             // header length in bytes
	ways     [paxos.MaxNodes][paxos.MaxNodes]header.Template // by sender and receiver
	rate     int
	nice     int
	sent     atomic.Uint64
	stop     atomic.Bool
	done     chan struct{}
}

// intrude starts an attacker on the cluster's segment.
func (c *Cluster) intrude() error {
	s := &intruder{rate: c.Config.Stranger, nice: c.Config.Nice,
		stranger: stranger.New(rand.Uint64), done: make(chan struct{})}
	kind := uint16(header.TypeIPv4)
	for _, from := range c.File.Endpoints() {
		link, err := c.linkOf(from)
		if err != nil {
			return err
		}
		s.headers = link.Len()
		if link.Kind == header.Raw {
			kind = link.EtherType
		}
		for _, to := range c.File.Endpoints() {
			peer, err := c.linkOf(to)
			if err != nil {
				return err
			}
			way, err := link.Template(header.Addr{MAC: peer.MAC, IP: peer.IP, Port: peer.Port})
			if err != nil {
				return err
			}
			for _, a := range from.Nodes {
				for _, b := range to.Nodes {
					s.ways[a.ID][b.ID] = way
				}
			}
		}
	}
	err := c.Lab.Do(attackerHost, func() (err error) {
		s.socket, err = openSegment(kind)
		return err
	})
	if err != nil {
		return fmt.Errorf("the attacker's socket: %w", err)
	}
	c.intruder = s
	go s.run()
	return nil
}

// linkOf returns the link of an endpoint in the lab.
func (c *Cluster) linkOf(e cluster.Endpoint) (l header.Link, err error) {
	host, err := c.Lab.Host(e.Host)
	if err != nil {
		return l, err
	}
	l = header.Link{Kind: header.UDP4, IP: e.IP, Port: e.Port}
	if c.File.LinkLayer() == cluster.LinkEthernet {
		l = header.Link{Kind: header.Raw, EtherType: c.File.EtherType, VLAN: c.File.VLAN}
	}
	l.MAC, err = header.ParseMAC(host.MAC)
	return l, err
}

// openSegment opens a socket for all packets of a kind that pass the lab's link.
func openSegment(etherType uint16) (int, error) {
	link, err := netlist.ByName(netlab.Interface)
	if err != nil {
		return 0, err
	}
	swapped := etherType<<8 | etherType>>8
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK,
		int(swapped))
	if err != nil {
		return 0, err
	}
	err = errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1),
		unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: swapped, Ifindex: link.Index}))
	if err != nil {
		_ = unix.Close(fd) // the first error counts
	}
	return fd, err
}

const (
	attackerPause      = 200 * time.Microsecond
	attackerBurst      = 256 // maximum frames sniffed in one burst
	attackerBurstsPerS = 50  // minimum send bursts per second
)

// run sniffs and sends until stop, on a thread with the priority of the roles.
func (s *intruder) run() {
	defer close(s.done)
	defer unix.Close(s.socket)
	// The thread ends with the goroutine. If setting the priority fails, it fails for the roles
	// too.
	runtime.LockOSThread()
	_ = unix.Setpriority(unix.PRIO_PROCESS, 0, s.nice)
	buffer := make([]byte, header.MaxLen+paxos.MaxMTU)
	for began := time.Now(); !s.stop.Load(); time.Sleep(attackerPause) {
		for range attackerBurst {
			n, err := unix.Read(s.socket, buffer)
			if err != nil {
				break
			}
			if n > s.headers {
				s.stranger.Hear(buffer[s.headers:n])
			}
		}
		due := uint64(time.Since(began).Seconds() * float64(s.rate))
		for i := 0; i <= s.rate/attackerBurstsPerS && s.sent.Load() < due; i++ {
			s.send(buffer)
		}
	}
}

// send sends the next hostile frame, if there is one.
func (s *intruder) send(buffer []byte) {
	f, ok := s.stranger.Next(buffer[s.headers:])
	if !ok {
		return
	}
	s.ways[f.From][f.To].Put(buffer, len(f.Data))
	if _, err := unix.Write(s.socket, buffer[:s.headers+len(f.Data)]); err == nil {
		s.sent.Add(1)
	}
}

// end stops the attacker.
func (s *intruder) end() {
	s.stop.Store(true)
	<-s.done
}

// attackStallLimit is how long delivery may stall before the attack counts as successful.
const attackStallLimit = 3 * time.Second

// harm runs the attacker during the load. It returns an error if the cluster does not withstand it.
func (c *Cluster) harm(ctx context.Context) error {
	if _, err := c.begun(ctx); err != nil {
		return err
	}
	if err := c.intrude(); err != nil {
		return err
	}
	defer c.intruder.end()
	bound := attackStallLimit
	if d := c.Config.Load.Duration; d > 0 {
		bound = min(bound, d/2)
	}
	delivered, at := uint64(0), time.Now()
	for {
		over, err := c.Wait(ctx, watchPause)
		if err != nil {
			return c.lost(ctx, err.Error(), nil)
		}
		if over {
			return nil
		}
		all, err := c.Statuses()
		if err != nil {
			return c.lost(ctx, err.Error(), nil)
		}
		now := uint64(0)
		for _, s := range all {
			for _, l := range s.Learners {
				now += l.Delivered
			}
		}
		if now != delivered {
			delivered, at = now, time.Now()
		}
		if time.Since(at) > bound {
			return c.lost(ctx, fmt.Sprintf("no value was delivered for %v", bound), all)
		}
	}
}

// lost returns the error for a cluster that the attacker has broken. all holds the last statuses,
// or nil if a process does not answer.
func (c *Cluster) lost(ctx context.Context, why string, all []*control.Status) error {
	why, _, _ = strings.Cut(why, "\n")
	c.intruder.end()
	frames, hint := fmt.Sprintf("%d frames of a stranger", c.intruder.sent.Load()), ""
	if all != nil {
		if h, err := c.countHostile(all); err == nil {
			frames = h.String()
		}
	}
	if !c.Config.keyed() {
		hint = ": --sealed keeps it out"
	}
	return ended(ctx, bench.Failed("the stranger won: %s: %s%s", why, frames, hint))
}

// countHostile counts the attacker's frames by outcome. all holds statuses that were read earlier.
func (c *Cluster) countHostile(all []*control.Status) (*bench.Hostile, error) {
	h := &bench.Hostile{Sent: c.intruder.sent.Load()}
	taken, sent := uint64(0), uint64(0)
	for _, s := range all {
		for _, p := range s.Ports {
			taken += p.RxFrames
		}
		for _, n := range s.Dropped {
			h.Refused += n
		}
		taken -= s.Border.Ignored + s.Border.JoinedPackets - s.Border.Joined
	}
	later, err := c.Statuses() // by now the nodes have counted all that arrived before
	for _, s := range later {
		for _, p := range s.Ports {
			sent += p.TxFrames
		}
		sent -= s.Border.CutPackets - s.Border.Cut
	}
	if taken > sent+h.Refused {
		h.Taken = taken - sent - h.Refused
	}
	return h, err
}

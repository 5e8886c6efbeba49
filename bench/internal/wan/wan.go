// Package wan gives wirepaxos and other systems the same emulated network, and measures it.
package wan

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/bench/netlab"
	"wirepaxos/internal/netlist"
)

// The figures that Measure returns.
const (
	Dropped = "dropped_percent" // of the frames that the leader sent
	Flow    = "flow_mbit_per_s" // payload of the TCP flow
)

// Net is the network of one run.
type Net struct {
	Link netlab.Link // of every host
	Flow bool        // a TCP flow from the leader's host to a follower's shares the links
}

// Set gives every host the link, and makes CUBIC its TCP congestion control. together is as in
// netlab.Lab.SetLinks: the leader's host and the client's.
func (n *Net) Set(lab *netlab.Lab, together ...string) error {
	links := map[string]netlab.Link{}
	for _, h := range lab.Hosts() {
		links[h.Name] = n.Link
		if err := lab.Do(h.Name, useCubic); err != nil {
			return fmt.Errorf("host %s: choose CUBIC for TCP: %w", h.Name, err)
		}
	}
	return lab.SetLinks(links, together...)
}

// useCubic sets CUBIC per route: a namespace's sysctl takes only algorithms that the host allows.
func useCubic() error {
	routes, err := netlist.Routes(netlink.FAMILY_V4, unix.RT_TABLE_MAIN)
	for _, route := range routes {
		route.Congctl = "cubic"
		err = errors.Join(err, netlink.RouteReplace(&route))
	}
	return err
}

// Measure watches the leader's link for a time, and runs the flow meanwhile. leader is the index of
// its host; the flow goes to one of the first two hosts.
func (n *Net) Measure(ctx context.Context, lab *netlab.Lab, leader int,
	d time.Duration) (map[string]float64, error) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	before, err := lab.Counters()
	if err != nil {
		return nil, err
	}
	figures := map[string]float64{}
	if n.Flow {
		bytes, err := flow(ctx, lab, lab.Hosts()[leader], lab.Hosts()[(leader+1)%2])
		if err != nil {
			return nil, fmt.Errorf("the TCP flow: %w", err)
		}
		figures[Flow] = float64(bytes) * 8 / 1e6 / time.Since(began).Seconds()
	}
	<-ctx.Done()
	after, err := lab.Counters()
	if err != nil {
		return nil, err
	}
	was, is := &before[leader], &after[leader]
	figures[Dropped] = 100 * float64(is.QueueFull+is.Dropped-was.QueueFull-was.Dropped) /
		float64(max(1, is.Delayed+is.Dropped-was.Delayed-was.Dropped))
	return figures, nil
}

// flow sends as much as TCP takes until ctx ends, and returns the bytes that arrived.
func flow(ctx context.Context, lab *netlab.Lab, from, to netlab.Host) (int64, error) {
	var listener *net.TCPListener
	err := lab.Do(to.Name, func() (err error) {
		listener, err = net.ListenTCP("tcp4", &net.TCPAddr{IP: to.IP.AsSlice()})
		return err
	})
	if err != nil {
		return 0, err
	}
	defer listener.Close()
	var out net.Conn
	err = lab.Do(from.Name, func() (err error) {
		out, err = new(net.Dialer).DialContext(ctx, "tcp4", listener.Addr().String())
		return err
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return 0, nil // congestion blocked the handshake
	}
	if err != nil {
		return 0, err
	}
	defer out.Close()
	go func() {
		block := make([]byte, 64<<10)
		for err := error(nil); err == nil; {
			_, err = out.Write(block)
		}
	}()
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	in, err := listener.Accept()
	if err != nil {
		return 0, nil // as above
	}
	context.AfterFunc(ctx, func() { _ = in.Close() })
	bytes, _ := io.Copy(io.Discard, in) // ends with an error when ctx does
	return bytes, nil
}

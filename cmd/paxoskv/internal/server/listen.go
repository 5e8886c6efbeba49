package server

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"syscall"

	"wirepaxos/cmd/paxoskv/internal/hostip"
	"wirepaxos/internal/loopback"
	"wirepaxos/paxos/cluster"
)

// opener is net.Listen, or tryAddress.
type opener func(network, address string) (net.Listener, error)

// listenAll opens all client ports, and stores their advertised addresses in c.
func (o *Options) listenAll(c *Config, open opener) (all []net.Listener, err error) {
	config := c.secrets.tlsConfig()
	if _, _, err := net.SplitHostPort(o.Announce); o.Announce != "" && err != nil {
		return nil, fmt.Errorf("--announce %s: %w: write an address such as 10.0.0.1:6379",
			o.Announce, err)
	}
	for i, p := range []struct {
		flag, listen string
		address      *string
		as           func(net.Listener) net.Listener
	}{
		{"--listen", o.Listen, &c.Address, func(l net.Listener) net.Listener { return l }},
		{"--sentinel-listen", o.SentinelListen, &c.SentinelAddress,
			func(l net.Listener) net.Listener { return sentinelListener{l} }},
		{"--read-only-listen", o.ReadOnlyListen, &c.ReadOnlyAddress,
			func(l net.Listener) net.Listener { return readOnlyListener{l} }},
	} {
		if i > 0 && p.listen == "" {
			continue
		}
		listeners, port, err := o.listen(p.listen, open)
		if err != nil {
			closeListeners(all)
			return nil, fmt.Errorf("%s %s: %w", p.flag, p.listen, err)
		}
		*p.address = net.JoinHostPort(o.host(p.listen), port)
		for _, l := range listeners {
			if config != nil {
				l = tlsListener{l, config}
			}
			all = append(all, p.as(l))
		}
	}
	c.Address, c.Alone = cmp.Or(o.Announce, c.Address), o.isAlone()
	return all, nil
}

// listen opens a client address and returns its port. Without a password it must be loopback.
func (o *Options) listen(address string, open opener) (all []net.Listener, port string,
	err error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, "", fmt.Errorf("%w: write an address such as :6379", err)
	}
	hosts := []string{host}
	if o.PasswordFile == "" {
		if host == "" {
			hosts = []string{"127.0.0.1", "::1"}
		} else if !isLoopback(host) {
			return nil, "", fmt.Errorf("without a password only clients on this machine are served: "+
				"add --password-file, or listen on 127.0.0.1:%s", port)
		}
	}
	for i, host := range hosts {
		l, err := open("tcp", net.JoinHostPort(host, port))
		switch {
		case errors.Is(err, syscall.EADDRINUSE):
			err = fmt.Errorf("port %s is in use: end the process that has it, or choose another port",
				port)
		case err != nil && i > 0:
			continue // this machine has no IPv6
		}
		if err != nil {
			closeListeners(all)
			return nil, "", err
		}
		if l != nil { // the port may have been 0
			all, port = append(all, l), strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
		}
	}
	if len(all) == 1 {
		if twin := loopback.Twin(all[0]); twin != nil {
			all = append(all, twin)
		}
	}
	return all, port, nil
}

func closeListeners(all []net.Listener) {
	for _, l := range all {
		l.Close()
	}
}

func isLoopback(host string) bool {
	ip, err := net.ResolveIPAddr("ip", host)
	return err == nil && ip.IP.IsLoopback()
}

// host returns the host to advertise for a listen address, or "" if this machine has no address.
func (o *Options) host(listen string) string {
	host, _, _ := net.SplitHostPort(cmp.Or(o.Announce, listen))
	if ip, err := netip.ParseAddr(host); host != "" && (err != nil || !ip.IsUnspecified()) {
		return host
	}
	if o.PasswordFile == "" {
		return "127.0.0.1"
	}
	n, err := o.File.Node(o.Node)
	if err == nil && n.Advertised() != "" {
		return n.Advertised()
	}
	return hostip.Find() // replicas talk over raw Ethernet
}

// isAlone reports whether this replica serves only its own machine, and others run elsewhere.
func (o *Options) isAlone() bool {
	own, err := o.File.Node(o.Node)
	elsewhere := func(n cluster.Node) bool {
		at := n.Advertised()
		return at != "" && at != own.Advertised() && at != "localhost" && !n.IP.IsLoopback()
	}
	host := o.host(o.Listen)
	ownName := !own.IP.IsValid() && host == own.Address // it need not resolve yet
	return err == nil && o.Announce == "" && slices.ContainsFunc(o.File.Nodes, elsewhere) &&
		!ownName && isLoopback(host)
}

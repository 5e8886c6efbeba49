package local

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"wirepaxos/cmd/paxoskv/internal/hostip"
)

const loopback = "127.0.0.1"

// chooseHosts checks Host, and fills in the defaults of Host and Announce.
func (c *Config) chooseHosts() error {
	c.Host = cmp.Or(c.Host, loopback)
	ip, err := netip.ParseAddr(c.Host)
	switch {
	case err != nil:
		return fmt.Errorf("--host %s: write an IP address of this machine, or 0.0.0.0", c.Host)
	case !ip.IsLoopback() && c.PasswordFile == "":
		return fmt.Errorf("--host %s: without a password only clients on this machine are served: "+
			"add --password-file", c.Host)
	case ip.IsUnspecified():
		c.Announce = cmp.Or(c.Announce, hostip.Find(), loopback)
	}
	c.Announce = cmp.Or(c.Announce, c.Host)
	return nil
}

// address returns the advertised address of a port.
func (c *Config) address(port int) string {
	return net.JoinHostPort(c.Announce, strconv.Itoa(port))
}

// bound returns the listen address for an advertised address.
func (c *Config) bound(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return net.JoinHostPort(c.Host, port)
}

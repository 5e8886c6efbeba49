package cluster

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

// hostName matches a DNS name. Its last label is not numeric, so a mistyped IPv4 address does not
// match.
var hostName = regexp.MustCompile(`^([\w-]{1,63}\.)*\d{0,62}[a-zA-Z_-][\w-]{0,62}\.?$`)

// parseHost returns either an IP address or a host name in lower case.
func parseHost(text string) (ip netip.Addr, name string, err error) {
	ip, err = netip.ParseAddr(text)
	if err == nil {
		return ip.Unmap(), "", checkIP(ip.Unmap())
	}
	if len(text) > 254 || !hostName.MatchString(text) {
		return ip, "", fmt.Errorf("ip %q is neither an IP address nor a host name: write it like "+
			"10.0.0.1, fd00::1 or kv1.example", text)
	}
	return ip, strings.ToLower(text), nil
}

// splitPort splits HOST, HOST:PORT or [HOST]:PORT. The port is 0 if there is none.
func splitPort(text string) (host string, port uint16, err error) {
	host, digits, err := net.SplitHostPort(text)
	if err != nil {
		return strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"), 0, nil
	}
	number, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("port %q of %s is not allowed: write 1 to 65535", digits, text)
	}
	return host, uint16(number), nil
}

func hostPort(host string, port uint16) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// SetAddress sets IP or Address, and Port, from HOST or HOST:PORT. HOST is a name or an IP address.
// An IPv6 address before a port is in brackets.
func (n *Node) SetAddress(text string) error {
	host, port, err := splitPort(text)
	if err != nil {
		return err
	}
	if port == 0 && strings.HasSuffix(text, ":0") && !strings.Contains(host, ":") {
		return fmt.Errorf("port 0 of %s is not allowed: write 1 to 65535", text)
	}
	n.Port = port
	n.IP, n.Address, err = parseHost(host)
	return err
}

// Advertised returns the IP address or host name at which others find the node, or "".
func (n Node) Advertised() string {
	if n.IP.IsValid() {
		return n.IP.String()
	}
	return n.Address
}

// advertised returns the IP address or host name of the endpoint, or "".
func (e *Endpoint) advertised() string { return Node{IP: e.IP, Address: e.Address}.Advertised() }

// Listed reports whether the file has an address of the endpoint. A client needs none.
func (e *Endpoint) Listed() bool { return !e.MAC.IsZero() || e.advertised() != "" }

// BindAddr returns the address and the port of Bind. Each is zero if Bind does not have it.
func (e *Endpoint) BindAddr() (netip.Addr, uint16) {
	ip, port, _ := parseBind(e.Bind) // Validate has checked it
	return ip, port
}

// normalized returns the node with a literal address in IP, or a name in Address, and never both.
func (n Node) normalized() Node {
	if n.Address != "" {
		n.IP, n.Address, _ = parseHost(n.Advertised()) // checkAddress has checked it
	}
	return n
}

func parseBind(text string) (ip netip.Addr, port uint16, err error) {
	host, port, err := splitPort(text)
	if err == nil && host != "" {
		ip, err = netip.ParseAddr(host)
	}
	if err != nil {
		err = fmt.Errorf("bind %q is not allowed: write an IP address of the machine, a port or "+
			"both, like 10.0.0.1, :7471 or [::]:7471", text)
	}
	return ip.Unmap(), port, err
}

// shiftBind moves the port of a Bind as far as the advertised port moves between two groups.
func shiftBind(bind string, from, to uint16) string {
	host, port, _ := splitPort(bind)
	if port == 0 {
		return bind
	}
	return hostPort(host, port+to-from)
}

// isUnlisted reports whether n is a client without an address.
func (n Node) isUnlisted() bool {
	return n.Roles == Client && n.MAC.IsZero() && n.Advertised() == ""
}

// checkAddress checks that a node has the addresses that the transport needs.
func (f *File) checkAddress(n Node) (key string, err error) {
	switch {
	case !n.MAC.IsZero():
		if err := n.MAC.check(); err != nil {
			return "mac", err
		}
	case f.LinkLayer() == LinkEthernet && !n.isUnlisted():
		return "mac", errors.New("mac is missing: write the address of its interface, " +
			"raw Ethernet needs it")
	}
	_, _, err = parseBind(n.Bind)
	if err != nil {
		return "bind", err
	}
	if n.Bind != "" && f.Transport == TransportAFXDP {
		return "bind", errors.New(`bind is for the kernel's sockets: take it out, or write ` +
			`transport = "udp"`)
	}
	if n.Advertised() == "" {
		if f.LinkLayer() == LinkUDP4 && !n.isUnlisted() {
			return "ip", errors.New("ip is missing: write its IP address or host name, UDP needs it")
		}
		return "", nil
	}
	ip, _, err := parseHost(n.Advertised())
	switch {
	case err != nil || f.Transport != TransportAFXDP || f.Link != LinkUDP4:
		return "ip", err
	case !ip.Is4():
		return "ip", fmt.Errorf("ip %s is not an IPv4 address, which AF_XDP needs: write one, or "+
			"transport = \"udp\"", n.Advertised())
	case ip.IsLoopback():
		return "ip", fmt.Errorf("ip %s does not leave the host: write the address of a NIC, "+
			"or transport = \"udp\"", ip)
	}
	return "", nil
}

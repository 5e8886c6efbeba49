package uplink

import (
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/vishvananda/netlink"

	"wirepaxos/internal/netlist"
)

const sessionVariable = "SSH_CONNECTION"

// Login returns the SSH_CONNECTION of this process or of its nearest ancestor that has one, or "".
// sudo removes the variable from the environment of its command.
func Login() string {
	if session := os.Getenv(sessionVariable); session != "" {
		return session
	}
	for pid := os.Getppid(); pid > 1; pid = parentOf(pid) {
		environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid)) // empty if forbidden
		for entry := range strings.SplitSeq(string(environment), "\x00") {
			if session, ok := strings.CutPrefix(entry, sessionVariable+"="); ok {
				return session
			}
		}
	}
	return ""
}

// parentOf returns the parent of a process, or 0 if it is unknown.
func parentOf(pid int) (parent int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "\nPPid:")
	_, _ = fmt.Sscan(rest, &parent)
	return parent
}

// OfSession returns the interfaces that the packets of an ssh session cross. session is the value
// of SSH_CONNECTION: "CLIENT PORT SERVER PORT".
func OfSession(session string) Set {
	words := strings.Fields(session)
	if len(words) != 4 {
		return nil
	}
	parse := func(word string) net.IP {
		address, _, _ := strings.Cut(word, "%") // without its zone
		return net.ParseIP(address)
	}
	client, server := parse(words[0]), parse(words[2])
	used := Set{}
	routes, _ := netlink.RouteGetWithOptions(client, &netlink.RouteGetOptions{SrcAddr: server})
	for _, r := range routes {
		used.addRoute(&r)
	}
	addresses, _ := netlist.Addrs(nil, netlink.FAMILY_ALL) // on an error, the route decides
	for _, a := range addresses {
		if a.IP.Equal(server) {
			used[a.LinkIndex] = true
		}
	}
	links, _ := netlist.Links() // on an error, only the interfaces themselves count
	used.AddLower(links)
	return used
}

package sentinel

import (
	"fmt"
	"net"
	"slices"
	"strconv"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// Replies is the part of store.Replies that a View writes with.
type Replies interface {
	Simple(text string)
	Array(n int)
	Fields(pairs ...string)
}

// View answers one client. The master is the primary, and its replicas are the read-only ports of
// the others.
type View struct {
	*Sentinel
	Out       Replies
	Local     net.Addr // that the client has connected to
	Dedicated bool     // Local is the Sentinel-only port
}

// split returns the host and port by which this client reaches an address.
func (v View) split(address string) (host, port string) {
	host, port, _ = net.SplitHostPort(address)
	if host == "" { // a wildcard listener: use the address that the client connected to
		host, _, _ = net.SplitHostPort(v.Local.String())
	}
	return host, port
}

// PrimaryAddress returns the address of the master.
func (v View) PrimaryAddress() (host, port string) {
	named, _ := v.named()
	return v.split(named.address)
}

func (v View) readOnlyPeers() []peer {
	named, _ := v.named()
	return readOnlyPorts(append(v.peers.known(), v.self()), named.node)
}

// readOnlyPorts returns all replicas but the master that have a read-only port, with its address.
func readOnlyPorts(replicas []peer, primary uint16) (all []peer) {
	for _, p := range replicas {
		p.address = p.readOnly
		if p.address != "" && p.node != primary {
			all = append(all, p)
		}
	}
	return all
}

func (v View) sentinelPeers() []peer { return v.sentinelPorts(v.Dedicated) }

// sentinelPorts returns the other replicas, with their Sentinel-only ports or their main ports.
func (s *Sentinel) sentinelPorts(dedicated bool) (all []peer) {
	for _, p := range s.peers.known() {
		if dedicated {
			p.address = p.sentinel
		}
		if p.address != "" {
			all = append(all, p)
		}
	}
	return all
}

// DescribePrimary answers SENTINEL MASTER.
func (v View) DescribePrimary() {
	named, epoch := v.named()
	v.describeInstance(v.Name, named, "master", "info-refresh", "0", "role-reported", "master",
		"role-reported-time", "0", "config-epoch", strconv.FormatUint(epoch, 10),
		"num-slaves", strconv.Itoa(len(v.readOnlyPeers())),
		"num-other-sentinels", strconv.Itoa(len(v.sentinelPeers())),
		"quorum", strconv.Itoa(v.Quorum()), "failover-timeout", "0",
		"parallel-syncs", "1")
}

// DescribeReplicas answers SENTINEL REPLICAS.
func (v View) DescribeReplicas() {
	all := v.readOnlyPeers()
	host, port := v.PrimaryAddress()
	v.Out.Array(len(all))
	for _, p := range all {
		v.describeInstance(p.address, p, "slave", "role-reported", "slave",
			"master-link-down-time", "0", "master-link-status", "ok", "master-host", host,
			"master-port", port, "slave-priority", "100", "slave-repl-offset", "0",
			"replica-announced", "1")
	}
}

// DescribeSentinels answers SENTINEL SENTINELS.
func (v View) DescribeSentinels() {
	all := v.sentinelPeers()
	v.Out.Array(len(all))
	for _, p := range all {
		v.describeInstance(p.address, p, "sentinel")
	}
}

// describeInstance writes Sentinel's description of a server. Predis reads the first five fields by
// position.
func (v View) describeInstance(name string, p peer, flags string, more ...string) {
	if p.health == down {
		flags = "s_down," + flags
		more = append(more, "s-down-time", "0") // rueidis looks for this, and not at the flags
	}
	host, port := v.split(p.address)
	v.Out.Fields(append([]string{"name", name, "ip", host, "port", port,
		"runid", p.id(), "flags", flags,
		"link-pending-commands", "0", "link-refcount", "1", "last-ping-sent", "0",
		"last-ok-ping-reply", "0", "last-ping-reply", "0",
		"down-after-milliseconds", strconv.FormatInt(store.Grace.Milliseconds(), 10)}, more...)...)
}

// CheckQuorum answers SENTINEL CKQUORUM when there is a quorum.
func (v View) CheckQuorum() {
	others := slices.DeleteFunc(v.peers.known(), func(p peer) bool { return p.health == down })
	v.Out.Simple(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover "+
		"authorization can be reached",
		1+len(others)))
}

// Summary returns the line "master0" of INFO.
func (v View) Summary() string {
	named, _ := v.named()
	status := "ok"
	if named.health == down {
		status = "sdown"
	}
	host, port := v.split(named.address)
	return fmt.Sprintf("name=%s,status=%s,address=%s:%s,slaves=%d,sentinels=%d",
		v.Name, status, host, port, len(v.readOnlyPeers()), len(v.sentinelPeers())+1)
}

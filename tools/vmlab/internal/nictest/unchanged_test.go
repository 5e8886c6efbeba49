//go:build system || long

package nictest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/netdev"
	niccommands "wirepaxos/dataplane/nic"
	"wirepaxos/internal/ethtool"
)

// view has all that `ethtool` and `ip -d link` show of a NIC, except counters. It holds the
// kernel's netlink answers to those programs attribute by attribute, so it also has the settings
// that wirepaxos does not know.
type view map[string]string

// ethtoolRequests are the requests for settings, by the flag or the subject of ethtool.
var ethtoolRequests = map[string]uint8{
	"link": unix.ETHTOOL_MSG_LINKINFO_GET, "modes": unix.ETHTOOL_MSG_LINKMODES_GET,
	"msglvl": unix.ETHTOOL_MSG_DEBUG_GET, "wol": unix.ETHTOOL_MSG_WOL_GET,
	"-k": unix.ETHTOOL_MSG_FEATURES_GET, "--show-priv-flags": unix.ETHTOOL_MSG_PRIVFLAGS_GET,
	"-g": unix.ETHTOOL_MSG_RINGS_GET, "-l": unix.ETHTOOL_MSG_CHANNELS_GET,
	"-c": unix.ETHTOOL_MSG_COALESCE_GET, "-a": unix.ETHTOOL_MSG_PAUSE_GET,
	"--show-eee": unix.ETHTOOL_MSG_EEE_GET, "-T": unix.ETHTOOL_MSG_TSINFO_GET,
	"--show-tunnels": unix.ETHTOOL_MSG_TUNNEL_INFO_GET, "--show-fec": unix.ETHTOOL_MSG_FEC_GET,
	"--show-module": unix.ETHTOOL_MSG_MODULE_GET, "-x": unix.ETHTOOL_MSG_RSS_GET,
	"--show-mm": unix.ETHTOOL_MSG_MM_GET,
}

// Attributes from linux/ethtool_netlink.h.
const (
	ethtoolHeader  = 1 // of every request
	ethtoolCompact = 1 // ETHTOOL_FLAG_COMPACT_BITSETS
	rssTable       = 4 // ETHTOOL_A_RSS_INDIR
)

func (h *host) view() view {
	v := view{}
	h.inside(func() {
		index := h.link().Attrs().Index
		v.addLink(h.t, index)
		v.addEthtool(h.t, index)
		offloads, err := ethtool.Features(h.nic)
		must(h.t, err)
		for name, f := range offloads { // so that a failure names the offload
			v[name] = fmt.Sprintf("%+v", f)
		}
		rules, err := niccommands.Rules(h.nic)
		must(h.t, err)
		v["ethtool -n"] = fmt.Sprint(rules)
		v["deferral"] = netdev.ReadDeferral(h.nic, netdev.AnyQueue).String()
	})
	v["taint"], _ = netdev.ReadText("/proc/sys/kernel/tainted")
	return v
}

// attributesIn returns the netlink attributes of a message by their kind.
func attributesIn(t *testing.T, b []byte) map[uint16][]byte {
	list, err := nl.ParseRouteAttr(b)
	must(t, err)
	all := map[uint16][]byte{}
	for _, a := range list {
		kind := a.Attr.Type & nl.NLA_TYPE_MASK
		all[kind] = append(all[kind], a.Value...)
	}
	return all
}

func (v view) addLink(t *testing.T, index int) {
	link := nl.NewIfInfomsg(unix.AF_UNSPEC)
	link.Index = int32(index)
	r := nl.NewNetlinkRequest(unix.RTM_GETLINK, 0)
	r.AddData(link)
	answers, err := r.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWLINK)
	must(t, err)
	v["ip link, flags"] = fmt.Sprintf("%#x", nl.DeserializeIfInfomsg(answers[0]).Flags)
	for kind, value := range attributesIn(t, answers[0][link.Len():]) {
		switch kind {
		case unix.IFLA_STATS, unix.IFLA_STATS64, unix.IFLA_CARRIER_CHANGES,
			unix.IFLA_CARRIER_UP_COUNT, unix.IFLA_CARRIER_DOWN_COUNT:
			continue
		case unix.IFLA_AF_SPEC: // it has counters and timers, and ip shows only this
			ipv6 := attributesIn(t, value)[unix.AF_INET6]
			value = attributesIn(t, ipv6)[unix.IFLA_INET6_ADDR_GEN_MODE]
		}
		v[fmt.Sprint("ip link, attribute ", kind)] = fmt.Sprintf("%x", value)
	}
}

func (v view) addEthtool(t *testing.T, index int) {
	family, err := netlink.GenlFamilyGet(unix.ETHTOOL_GENL_NAME)
	must(t, err)
	for flag, command := range ethtoolRequests {
		header := nl.NewRtAttr(ethtoolHeader|unix.NLA_F_NESTED, nil)
		header.AddRtAttr(unix.ETHTOOL_A_HEADER_DEV_INDEX, nl.Uint32Attr(uint32(index)))
		header.AddRtAttr(unix.ETHTOOL_A_HEADER_FLAGS, nl.Uint32Attr(ethtoolCompact))
		r := nl.NewNetlinkRequest(int(family.ID), 0)
		generic := []byte{command, unix.ETHTOOL_GENL_VERSION, 0, 0}
		r.AddRawData(append(generic, header.Serialize()...))
		answers, err := r.Execute(unix.NETLINK_GENERIC, 0)
		if err != nil { // the driver lacks it
			v["ethtool "+flag] = err.Error()
			continue
		}
		for kind, value := range attributesIn(t, answers[0][nl.SizeofGenlmsg:]) {
			if command == unix.ETHTOOL_MSG_RSS_GET && kind == rssTable {
				slices.Sort(value) // the kernel's default table is that of igb in another order
			}
			v[fmt.Sprintf("ethtool %s, attribute %d", flag, kind)] = fmt.Sprintf("%x", value)
		}
	}
	if v["ethtool -k"] != "" {
		t.Fatal("ethtool's netlink interface does not answer: ", v["ethtool -k"])
	}
}

// expectView fails unless the NIC comes to look as before. Its link may still be resetting.
func (h *host) expectView(before view) {
	now := h.view()
	for start := time.Now(); !maps.Equal(now, before); now = h.view() {
		if time.Since(start) > waitTimeout {
			break
		}
		time.Sleep(200 * time.Millisecond)
	}
	all := maps.Clone(now)
	maps.Copy(all, before)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if now[name] != before[name] {
			h.t.Errorf("%s: %s was %q, and is %q", h.nic, name, before[name], now[name])
		}
	}
	h.t.Logf("%s: %d values were compared", h.nic, len(all))
}

func (h *host) setMTU(mtu int) {
	h.inside(func() { must(h.t, netlink.LinkSetMTU(h.link(), mtu)) })
	h.awaitCarrier()
}

// runReplica runs the README's replica alone, until it is well.
func (h *host) runReplica() {
	replica := h.start(strings.Replace(h.line("replica", h), "--core 2", "--core 1", 1))
	h.awaitWell()
	h.t.Logf("%s: mode %s", h.nic, h.port().Mode)
	must(h.t, replica.Process.Signal(syscall.SIGTERM))
	must(h.t, replica.Wait())
}

// Each way to use a NIC leaves it as it was. With jumbo frames most drivers get a generic program.
func TestNICIsAsItWas(t *testing.T) {
	hosts := newHosts(t)
	for _, h := range hosts {
		if strings.HasPrefix(h.nic, "vmxnet3") && !strings.Contains(h.view()[ethtool.LRO], "Active:true") {
			t.Fatalf("%s has no LRO: the test proves nothing", h.nic)
		}
		h.env = []string{"WIREPAXOS_IDLE=yield"}
		before := h.view()
		h.tune()
		h.runReplica()
		h.run("wirepaxos nic restore " + h.nic)
		h.expectView(before)

		h.setMTU(9000)
		before = h.view()
		h.runReplica()
		h.run("wirepaxos nic restore " + h.nic)
		h.expectView(before)

		h.run("wirepaxos nic attach " + h.nic)
		h.run("wirepaxos nic detach " + h.nic)
		h.expectView(before)
		h.setMTU(1500)
	}
}

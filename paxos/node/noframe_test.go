package node

import (
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/cluster"
)

// Clouds drop raw Ethernet frames. A port names the link udp4 until anything arrives.
func TestSilentEthernetNamesUDP4(t *testing.T) {
	for _, c := range []struct {
		link     cluster.Link
		counters dataplane.Counters
		advises  bool
	}{
		{cluster.LinkEthernet, dataplane.Counters{TxFrames: 9}, true},
		{cluster.LinkEthernet, dataplane.Counters{}, false},
		{cluster.LinkEthernet, dataplane.Counters{TxFrames: 9, RxFrames: 1}, false},
		{cluster.LinkEthernet, dataplane.Counters{TxFrames: 9, RxStrangers: 1}, false},
		{cluster.LinkEthernet, dataplane.Counters{TxFrames: 9, Unsteered: 1}, false},
		{cluster.LinkUDP4, dataplane.Counters{TxFrames: 9}, false},
	} {
		f := cluster.New()
		f.Transport, f.Link = cluster.TransportAFXDP, c.link
		if why := whyNoFrame(f, &c.counters); strings.Contains(why, "--link udp4") != c.advises {
			t.Errorf("%+v: %q", c, why)
		}
	}
}

// A new machine cannot join through firewalls that admit only answers, although the cluster runs.
func TestSilentUDPNamesTheFirewall(t *testing.T) {
	f := cluster.New()
	f.Transport = cluster.TransportUDP
	for arrived, advises := range []bool{true, false} {
		why := whyNoFrame(f, &dataplane.Counters{TxFrames: 9, RxFrames: uint64(arrived)})
		if strings.Contains(why, "firewall") != advises {
			t.Errorf("%d datagrams have arrived: %q", arrived, why)
		}
	}
}

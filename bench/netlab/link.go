//go:build linux

package netlab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"wirepaxos/internal/ethtool"
	"wirepaxos/internal/wait"
)

// upTimeout bounds the wait for a link's carrier, which takes from milliseconds to a second.
const upTimeout = 5 * time.Second

const upPoll = time.Millisecond

// veth is a pair to make. The near end is in the namespace of the caller's thread.
type veth struct {
	near, far       string
	nearMAC, farMAC net.HardwareAddr // nil: random
	farNamespace    string           // "": that of the near end
	// of both ends: native XDP allows the peer no more queues than the end itself has
	mtu, queues int
}

// add makes the pair. The thread must be in the near end's namespace.
func (v veth) add() error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU, attrs.HardwareAddr = v.near, v.mtu, v.nearMAC
	attrs.NumRxQueues, attrs.NumTxQueues = v.queues, v.queues
	pair := netlink.NewVeth(attrs)
	pair.PeerName, pair.PeerHardwareAddr = v.far, v.farMAC
	pair.PeerMTU, pair.PeerNumRxQueues, pair.PeerNumTxQueues = uint32(v.mtu), uint32(v.queues),
		uint32(v.queues)
	if v.farNamespace != "" {
		far, err := netns.GetFromName(v.farNamespace)
		if err != nil {
			return fmt.Errorf("open namespace %s: %w", v.farNamespace, err)
		}
		defer func() { _ = far.Close() }()
		pair.PeerNamespace = netlink.NsFd(far)
	}
	if err := netlink.LinkAdd(pair); err != nil {
		return fmt.Errorf("veth pair %s-%s, MTU %d, %d queues: %w", v.near, v.far, v.mtu,
			v.queues, err)
	}
	return nil
}

// plainFrames turns off the offloads that leave a frame unfinished: XDP's redirect would lose a
// checksum or VLAN tag that the kernel keeps beside the frame, and cannot segment. It turns GRO off
// too, so that frames arrive as they were sent.
func plainFrames(name string) error {
	return setFeatures(name, func(feature string) (on, touch bool) {
		return false, feature == "rx-gro" || feature == "rx-gro-list" ||
			feature == "rx-udp-gro-forwarding" || strings.HasPrefix(feature, "tx-checksum-") ||
			strings.HasSuffix(feature, "-hw-insert") || isSegmentation(feature)
	})
}

// isSegmentation reports whether a feature lets a link take a batch of packets as one.
func isSegmentation(feature string) bool {
	isOffload := strings.HasPrefix(feature, "tx-") && strings.HasSuffix(feature, "-segmentation")
	return isOffload || feature == "tx-gso-list"
}

// cutBatches makes the kernel cut batches into packets before it sends them on a link. Generic
// segmentation stays on, so that a batch still passes the stack as one.
func cutBatches(name string) error {
	return setFeatures(name, func(feature string) (on, touch bool) {
		return false, isSegmentation(feature) && feature != "tx-generic-segmentation"
	})
}

// pollRedirected lets a link receive frames that XDP redirects to its peer. veth accepts them only
// if the receiving end uses NAPI, which without an XDP program it does only for GRO. The link must
// be up: GRO that was turned on before does not reach the peer (seen on Linux 6.18).
func pollRedirected(name string) error {
	return setFeatures(name,
		func(feature string) (on, touch bool) { return true, feature == "rx-gro" })
}

// setFeatures calls choose for each feature that this kernel has, and sets those to touch.
func setFeatures(name string, choose func(feature string) (on, touch bool)) error {
	has, err := ethtool.Features(name)
	if err != nil {
		return fmt.Errorf("interface %s: read its features: %w", name, err)
	}
	want := make(map[string]bool)
	for feature := range has {
		if on, touch := choose(feature); touch {
			want[feature] = on
		}
	}
	if err := ethtool.SetFeatures(name, want); err != nil {
		return fmt.Errorf("interface %s: set its offloads: %w", name, err)
	}
	return nil
}

// configureHost sets a host's address, its neighbour entries, its interface and the loopback up.
// The thread must be in the host's namespace.
func configureHost(host Host, all []Host, redirected bool) error {
	if redirected {
		if err := plainFrames(host.Interface); err != nil {
			return err
		}
	}
	link, err := netlink.LinkByName(host.Interface)
	if err != nil {
		return fmt.Errorf("interface %s: %w", host.Interface, err)
	}
	address := &netlink.Addr{IPNet: &net.IPNet{IP: host.IP.AsSlice(),
		Mask: net.CIDRMask(subnetBits, 32)}}
	if err := netlink.AddrAdd(link, address); err != nil {
		return fmt.Errorf("interface %s: address %v: %w", host.Interface, host.IP, err)
	}
	for _, name := range []string{"lo", host.Interface} {
		if err := setUp(name); err != nil {
			return err
		}
	}
	if redirected {
		if err := pollRedirected(host.Interface); err != nil {
			return err
		}
	}
	for _, other := range all {
		if other.Name == host.Name {
			continue
		}
		neighbour := &netlink.Neigh{
			LinkIndex: link.Attrs().Index, Family: netlink.FAMILY_V4, State: netlink.NUD_PERMANENT,
			IP: other.IP.AsSlice(), HardwareAddr: other.MAC,
		}
		if err := netlink.NeighSet(neighbour); err != nil {
			return fmt.Errorf("interface %s: neighbour %v: %w", host.Interface, other.IP, err)
		}
	}
	return nil
}

func setUp(name string) error {
	link, err := netlink.LinkByName(name)
	if err == nil {
		err = netlink.LinkSetUp(link)
	}
	if err != nil {
		return fmt.Errorf("set %s up: %w", name, err)
	}
	return nil
}

// waitUp waits until the link has a carrier. Until then the kernel discards what is sent.
func waitUp(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, upTimeout,
		fmt.Errorf("not up after %v", upTimeout))
	defer cancel()
	for {
		link, err := netlink.LinkByName(name)
		if err != nil {
			return fmt.Errorf("interface %s: %w", name, err)
		}
		if link.Attrs().OperState == netlink.OperUp {
			return nil
		}
		if err := wait.Sleep(ctx, upPoll); err != nil {
			return fmt.Errorf("interface %s: %w", name, err)
		}
	}
}

// removeLink removes a link with its peer and the programs on both. It returns nil if there is no
// such link.
func removeLink(name string) error {
	link, err := netlink.LinkByName(name)
	if err == nil {
		err = netlink.LinkDel(link)
	}
	var missing netlink.LinkNotFoundError
	if err != nil && !errors.As(err, &missing) {
		return fmt.Errorf("remove interface %s: %w", name, err)
	}
	return nil
}

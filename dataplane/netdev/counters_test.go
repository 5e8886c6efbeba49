//go:build system || long

package netdev

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/internal/ethtool"
	"wirepaxos/internal/vethtest"
)

// The names are those of igb, ixgbe, i40e, ice, mlx5, bnxt_en, ena and virtio_net.
func TestKindOfCounter(t *testing.T) {
	for kind, names := range map[CounterKind][]string{
		CountsLoss: {"rx_missed_errors", "rx_no_buffer_count", "rx_queue_0_drops", "rx_crc_errors",
			"rx_no_dma_resources", "port.rx_dropped", "rx_alloc_fail", "rx_out_of_buffer",
			"rx_discards_phy", "rx0_xsk_buff_alloc_err", "[0]: rx_discards", "rx_fifo_errors",
			"pps_allowance_exceeded", "rx_xdp_drops", "link.tx_dropped"},
		CountsPauses: {"rx_flow_control_xoff", "tx_flow_control_xon", "link_xoff_rx.nic",
			"rx_pause_ctrl_phy", "tx_pause_frames"},
		CountsOther: {"rx_packets", "fdir_miss", "rx_cache_full", "rx_err_lane_0_phy",
			"rx_prio0_pause_duration", "rx_pp_recycle_ring_full", "tx_deferred_ok",
			"rx_transmissions", "queue_0_rx_interrupts"},
	} {
		for _, name := range names {
			if got := KindOfCounter(name); got != kind {
				t.Errorf("%s is of kind %d, want %d", name, got, kind)
			}
		}
	}
}

// The kernel drops a frame of an EtherType that nothing receives.
func TestReadFaults(t *testing.T) {
	vethtest.New(t, 1)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	a := vethtest.Link(t, vethtest.A).Attrs()
	stats, err := ethtool.Stats(vethtest.B)
	if err != nil || stats["peer_ifindex"] != uint64(a.Index) {
		t.Fatalf("the driver's counters are %v, %v", stats, err)
	}
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	must(err)
	defer unix.Close(fd)
	frame := make([]byte, 100)
	copy(frame, net.HardwareAddr{255, 255, 255, 255, 255, 255, 2, 0, 0, 0, 0, 1, 0x88, 0xb5})
	send := func(frames int) {
		for range frames {
			_ = unix.Sendto(fd, frame, 0, &unix.SockaddrLinklayer{Ifindex: a.Index}) // or ENOBUFS
		}
	}
	send(5)
	faults, err := ReadFaults(vethtest.B)
	if err != nil || len(faults) != 1 || faults["link.rx_dropped"] != 5 {
		t.Errorf("after 5 frames that nothing receives: %v, %v", faults, err)
	}
	root := netlink.QdiscAttrs{LinkIndex: a.Index, Parent: netlink.HANDLE_ROOT}
	tooSmall := &netlink.Tbf{QdiscAttrs: root, Rate: 1000, Limit: 1000,
		Buffer: netlink.Xmittime(1000, 50)}
	if err := netlink.QdiscAdd(tooSmall); err != nil {
		t.Skipf("needs the qdisc tbf: %v", err)
	}
	send(3)
	if faults, err := ReadFaults(vethtest.A); err != nil || faults["qdisc.dropped"] < 3 {
		t.Errorf("after 3 frames that exceed the bucket: %v, %v", faults, err)
	}
}

func TestPCIe(t *testing.T) {
	// The capability of power management precedes that of PCI Express.
	config := make([]byte, 256)
	config[pciCapabilityList] = 0x40
	copy(config[0x40:], []byte{1, 0x70})
	config[0x70], config[0x70+pciLinkControl] = pciExpress, 0x42
	const link = "8.0 GT/s x4 (of 16.0 GT/s x8)"
	for _, c := range []struct {
		config   []byte
		l1, want string
	}{
		{config, "", link + ", ASPM L1"},
		{config[:pciHeaderBytes], "", link}, // all that a user may read
		{config[:pciHeaderBytes], "1", link + ", ASPM L1"},
		{config[:pciHeaderBytes], "0", link + ", ASPM off"},
	} {
		s := &Sysfs{folder: t.TempDir(), mount: -1}
		files := map[string]string{"config": string(c.config), "vendor": "0x8086\n",
			"device": "0x1593\n", "current_link_speed": "8.0 GT/s PCIe\n",
			"max_link_speed": "16.0 GT/s PCIe\n", "current_link_width": "4\n", "max_link_width": "8\n"}
		if c.l1 != "" {
			files["link/l1_aspm"] = c.l1
		}
		device := filepath.Join(s.folder, "device")
		if err := os.MkdirAll(filepath.Join(device, "link"), 0o700); err != nil {
			t.Fatal(err)
		}
		for name, text := range files {
			if err := os.WriteFile(filepath.Join(device, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		p := s.PCIe()
		if p.String() != c.want || p.ID != "8086:1593" || p.ControlASPM != (c.l1 != "") {
			t.Errorf("%+v is %q, want %q", *p, p, c.want)
		}
	}
	if p := (&Sysfs{folder: t.TempDir(), mount: -1}).PCIe(); p != nil {
		t.Errorf("an interface without a device has %+v", *p)
	}
}

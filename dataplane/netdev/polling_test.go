//go:build system || long

package netdev

import (
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
)

func TestObstacle(t *testing.T) {
	reported := func(driver string, rx, tx int) Polling {
		return Polling{Kernel: "7.3.8", Driver: driver, Reported: true, RxNAPI: rx, TxNAPI: tx,
			Queues: 4, MaxQueues: 8, ZeroCopy: true}
	}
	old := func(driver string, rx, tx int) Polling {
		p := reported(driver, rx, tx)
		p.Kernel = "6.12.117"
		return p
	}
	with := func(p Polling, change func(*Polling)) Polling {
		change(&p)
		return p
	}
	mlx5 := func(kernel string, zeroCopy bool) Polling {
		return Polling{Kernel: kernel, Driver: "mlx5_core", ZeroCopy: zeroCopy}
	}
	const noNAPI, split = "no NAPI instance", "in zero-copy mode"
	for name, c := range map[string]struct {
		Polling
		want string
	}{
		"one instance":           {reported("mlx5_core", 9, 9), ""},
		"none named":             {reported("i40e", 0, 0), noNAPI},
		"none named before 6.13": {old("i40e", 0, 0), ""},
		"named, not passed on":   {old("bnxt_en", 9, 9), noNAPI},
		"passed on from 6.13":    {reported("bnxt_en", 9, 9), ""},
		"two instances":          {reported("idpf", 9, 10), split},
		"two, one without an id": {reported("virtio_net", 9, 0), split},
		"two, and RX sends":      {reported("gve", 9, 10), ""},
		"two, in copy mode": {with(reported("virtio_net", 9, 10),
			func(p *Polling) { p.ZeroCopy = false }), ""},
		"mlx5 on Debian 12":     {mlx5("6.1.0-45-amd64", true), "before Linux 6.4"},
		"the same in copy mode": {mlx5("6.1.0-45-amd64", false), ""},
		"mlx5 on Ubuntu 22.04":  {mlx5("5.15.0-100-generic", false), "before Linux 6.4"},
		"mlx5 on 6.4":           {mlx5("6.4.0", true), ""},
		"mlx5 with backports": {with(mlx5("5.14.0-570.el9", true),
			func(p *Polling) { p.Reported = true }), ""},
		"too few queues":             {reported("igb", 9, 10), "fewer than 5 queues"},
		"too few queues before 6.13": {old("igc", 0, 0), "fewer than 5 queues"},
		"enough queues before 6.13": {with(old("igc", 0, 0),
			func(p *Polling) { p.Queues = 5 }), ""},
		"a chip that never pairs": {with(reported("igb", 9, 10),
			func(p *Polling) { p.Queues = 8 }), split},
		"the interface is down": {with(reported("ice", 0, 0),
			func(p *Polling) { p.Reported = false }), ""},
		"a virtual function":    {reported("hv_netvsc", 9, 9), "its virtual function"},
		"the ena of Linux":      {Polling{Kernel: "6.12", Driver: "ena"}, noNAPI},
		"ena in zero-copy mode": {old("ena", 0, 0), ""},
		"Amazon's ena in copy mode": {Polling{Kernel: "6.1", Driver: "ena",
			features: Basic | Redirect | XSKZeroCopy}, ""},
		"a loop that sleeps": {with(reported("ice", 9, 9),
			func(p *Polling) { p.Sleeps = true }), "sleeps"},
	} {
		got := ""
		if o := c.Obstacle(); o != nil {
			got = o.String()
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// The table of drivers refuses nothing that a socket can try, or that it may not describe.
func TestTableYields(t *testing.T) {
	const amazon, debian = "6.1.112-124.190.amzn2023.x86_64", "6.1.0-45-amd64"
	for _, c := range []struct {
		Polling
		refused bool
	}{
		{Polling{Kernel: amazon, Driver: "ena", Version: "2.13.0g", ZeroCopy: true}, false},
		{Polling{Kernel: amazon, Driver: "ena", ZeroCopy: true}, false},
		{Polling{Kernel: debian, Driver: "ena", Version: debian, ZeroCopy: true}, true},
		{Polling{Kernel: debian, Driver: "ena", Version: debian, Tries: true}, false},
		{Polling{Kernel: "5.14.0-284.el9", Driver: "mlx5_core", Tries: true}, false},
		{Polling{Kernel: "6.12.0", Driver: "bnxt_en", hasNAPISettings: true}, false},
	} {
		if o := c.Obstacle(); (o != nil) != c.refused {
			t.Errorf("%+v: %v", c, o)
		}
	}
}

// A queue's own deferral overrides the interface's.
func TestReadDeferral(t *testing.T) {
	a := newVeth(t)
	files, err := OpenSysfs(a.Name, a.Index)
	must(t, err)
	defer files.Close()
	must(t, files.Write("napi_defer_hard_irqs", "2"))
	must(t, files.Write("gro_flush_timeout", "5000"))
	expect := func(queue int, want time.Duration) {
		t.Helper()
		if got := ReadDeferral(a.Name, queue); got != want {
			t.Errorf("queue %d is deferred by %v, want %v", queue, got, want)
		}
	}
	expect(0, 5000)
	expect(AnyQueue, 5000)
	if got := ReadDeferral("wpnone", 0); got != UnknownDeferral {
		t.Errorf("an interface that does not exist: %v", got)
	}
	must(t, netlink.LinkSetDown(&netlink.Dummy{LinkAttrs: *a}))
	expect(0, UnknownDeferral)
	must(t, netlink.LinkSetUp(&netlink.Dummy{LinkAttrs: *a}))
	id := anyNAPI(t, a)
	defer func(own func(int, int) (int, error)) { napiOf = own }(napiOf)
	napiOf = func(_, queue int) (int, error) { return id, nil }
	if err := SetNAPISetting(a.Index, 0, "gro_flush_timeout", 7000); err != nil {
		t.Skipf("needs settings for one NAPI instance, of kernel 6.13: %v", err)
	}
	expect(0, 7000)
	napiOf = func(_, queue int) (int, error) { return id * (1 - queue), nil }
	expect(1, 5000)
	expect(AnyQueue, 7000)
}

//go:build system || long

package nic

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cilium/ebpf/link"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/internal/vethtest"
)

// Attach replaces another program if it is told to, however that was attached. A dry run leaves it,
// and so does TakeOff if another one has replaced it.
func TestAttachReplaces(t *testing.T) {
	byLink := func(flags link.XDPAttachFlags) func(t *testing.T) {
		return func(t *testing.T) {
			l := vethtest.AttachProgram(t, nameA, flags)
			t.Cleanup(func() { l.Close() })
		}
	}
	byNetlink := func(flags int) func(t *testing.T) {
		return func(t *testing.T) {
			prog := vethtest.Program(t)
			defer prog.Close()
			must(t, netlink.LinkSetXdpFdWithFlags(vethtest.Link(t, nameA), prog.FD(), flags))
		}
	}
	for way, attach := range map[string]func(t *testing.T){
		"link, in the driver":    byLink(0),
		"link, generic":          byLink(link.XDPGenericMode),
		"netlink, in the driver": byNetlink(unix.XDP_FLAGS_DRV_MODE),
		"netlink, generic":       byNetlink(unix.XDP_FLAGS_SKB_MODE),
	} {
		t.Run(way, func(t *testing.T) {
			o, reported := newNet(t)
			attach(t)
			before := list(t, o, nameA).Program
			o.Replace, o.DryRun = true, true
			must(t, Attach(o, nameA))
			if text := reported(); !strings.Contains(text,
				`take off the XDP program "somebody_else"`) || !strings.Contains(text, "for good") {
				t.Error(text)
			}
			if now := list(t, o, nameA).Program; now == nil || now.ID != before.ID {
				t.Fatalf("a dry run changed %+v to %+v", before, now)
			}
			index := vethtest.Link(t, nameA).Attrs().Index
			if err := afxdp.TakeOff(index, before.ID+1000); err == nil ||
				!strings.Contains(err.Error(), "has taken its place") {
				t.Errorf("took off another program than it was told to: %v", err)
			}
			o.DryRun = false
			must(t, Attach(o, nameA))
			if i := list(t, o, nameA); i.Program == nil || !i.Program.Ours ||
				!i.Program.Native || !i.Pinned {
				t.Fatalf("%+v", i.Program)
			}
			must(t, Detach(o, nameA))
			if i := list(t, o, nameA); i.Program != nil {
				t.Errorf("%+v is left", i.Program)
			}
			must(t, afxdp.TakeOff(index, before.ID)) // gone already
		})
	}
}

// If the other program is off and ours cannot be pinned, Attach returns ErrPartly.
func TestReplacedInPart(t *testing.T) {
	o, _ := newNet(t)
	defer vethtest.AttachProgram(t, nameA, 0).Close()
	o.Replace = true
	must(t, netlink.LinkSetDown(vethtest.Link(t, nameA)))
	expect(t, Attach(o, nameA), "is down", "ip link set dev "+nameA+" up")
	if i := list(t, o, nameA); i.Program == nil || i.Program.Ours {
		t.Fatalf("%+v", i.Program)
	}
	must(t, netlink.LinkSetUp(vethtest.Link(t, nameA)))
	must(t, Attach(o, nameB)) // mounts the bpffs
	inTheWay := filepath.Join(o.pins(vethtest.Link(t, nameA).Attrs().Index), "in_the_way")
	must(t, os.MkdirAll(inTheWay, 0o700))
	defer func() {
		must(t, os.RemoveAll(filepath.Dir(inTheWay)))
		must(t, Detach(o, nameB))
	}()
	err := Attach(o, nameA)
	if !errors.Is(err, ErrPartly) || !strings.Contains(err.Error(), `"somebody_else" is off`) ||
		strings.Contains(err.Error(), "\n") {
		t.Fatal(err)
	}
	t.Log(err)
}

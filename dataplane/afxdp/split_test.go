//go:build system || long

package afxdp

import (
	"testing"

	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/netdev"
)

// With tcp-data-split the kernel takes only multi-buffer programs, in either mode.
func TestNICThatSplitsHeaders(t *testing.T) {
	for mode, features := range map[string]netdev.Features{ModeCopy: netdev.Basic | netdev.Redirect,
		"generic": netdev.Basic} {
		t.Run(mode, func(t *testing.T) {
			newNet(t, 1)
			if OlderThan(kernelRelease(), "5.18") {
				t.Skip("needs multi-buffer XDP programs (5.18)")
			}
			ca, cb := ends(LinkEthernet)
			var singleBuffer string // the tag of that program
			attachXDP = func(o link.XDPOptions) (link.Link, error) {
				info, err := o.Program.Info()
				must(t, err)
				if singleBuffer == "" || singleBuffer == info.Tag {
					singleBuffer = info.Tag
					return nil, unix.EBUSY
				}
				return link.AttachXDP(o)
			}
			defer func() { attachXDP = link.AttachXDP }()
			pretendFeatures(t, features)
			a := openPort(t, ca)
			if a.Info().Mode != mode {
				t.Errorf("%+v", a.Info())
			}
			attachXDP = link.AttachXDP
			exchange(t, a, openPort(t, cb))
		})
	}
}

// A NIC that has no program and takes none is not blamed on another process.
func TestNICThatTakesNoProgram(t *testing.T) {
	newNet(t, 1)
	attachXDP = func(link.XDPOptions) (link.Link, error) { return nil, unix.EBUSY }
	defer func() { attachXDP = link.AttachXDP }()
	ca, _ := ends(LinkEthernet)
	_, err := Open(ca)
	if kind(t, err) != ErrProgram || !contains(err.Error(), "wpa has no program, and takes none") {
		t.Error(err)
	}
}

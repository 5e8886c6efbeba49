//go:build system || long

package nic

import (
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"wirepaxos/internal/vethtest"
)

// A program stays on an interface that moves to another network namespace. Detach finds its pins
// there, also beside those of a second Attach.
func TestDetachInAnotherNamespace(t *testing.T) {
	for name, attachAgain := range map[string]bool{"moved": false, "attached again": true} {
		t.Run(name, func(t *testing.T) {
			o, reported := newNet(t)
			must(t, Attach(o, nameA))
			here, err := netns.Get()
			must(t, err)
			defer here.Close()
			elsewhere, err := netns.New() // the thread is there now
			must(t, err)
			defer elsewhere.Close()
			must(t, netns.Set(here))
			must(t, netlink.LinkSetNsFd(vethtest.Link(t, nameA), int(elsewhere)))
			must(t, netns.Set(elsewhere))
			must(t, netlink.LinkSetUp(vethtest.Link(t, nameA)))
			if attachAgain {
				must(t, Attach(o, nameA))
			}
			if i := list(t, o, nameA); i.Program == nil || !i.Pinned {
				t.Errorf("after the move: %+v", i)
			}
			must(t, Detach(o, nameA))
			text := reported()
			if list(t, o, nameA).Program != nil || strings.Contains(text, "nothing is pinned") {
				t.Errorf("the program stays:\n%s", text)
			}
		})
	}
}

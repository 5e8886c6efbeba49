package netlist

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestOnlyInterruptedDumpsAreRepeated(t *testing.T) {
	for _, c := range []struct {
		failures  int
		failure   error
		wantDumps int
		wantErr   error
	}{
		{3, netlink.ErrDumpInterrupted, 4, nil},
		{maxDumps, netlink.ErrDumpInterrupted, maxDumps, netlink.ErrDumpInterrupted},
		{3, unix.EPERM, 1, unix.EPERM},
	} {
		dumps := 0
		got, err := whole(func() ([]int, error) {
			dumps++
			if dumps <= c.failures {
				return []int{dumps}, c.failure
			}
			return []int{dumps}, nil
		})
		if !errors.Is(err, c.wantErr) || !slices.Equal(got, []int{c.wantDumps}) {
			t.Errorf("%+v: %v, %v", c, got, err)
		}
	}
}

func TestLoopback(t *testing.T) {
	lo, err := ByName("lo")
	if err != nil || lo.Flags&net.FlagLoopback == 0 {
		t.Fatalf("%+v, %v", lo, err)
	}
	same, err := ByIndex(lo.Index)
	if err != nil || same.Name != "lo" {
		t.Errorf("%+v, %v", same, err)
	}
	_, err = ByName("")
	if err == nil {
		t.Error("an interface has no name")
	}
	all, err := Interfaces()
	hasAddress := slices.ContainsFunc(all, func(i Interface) bool {
		return i.Name == "lo" && slices.Contains(i.Prefixes, netip.MustParsePrefix("127.0.0.1/8"))
	})
	if err != nil || !hasAddress {
		t.Errorf("%+v, %v", all, err)
	}
}

//go:build system || long

package rig

import (
	"errors"
	"testing"

	"wirepaxos/paxos/cluster"
)

// An end of an echo over memory is both ends.
func TestEchoInMemory(t *testing.T) {
	end := EchoEnd{Transport: cluster.TransportMem, MTU: 1400, Core: -1, FarCore: -1,
		Idle: cluster.IdleYield}
	end.Echo.Size, end.Echo.UnderWay, end.Echo.HopNs, end.Echo.RateNs = 100, 4, 1e7, 1e7
	r, err := end.Run()
	if err != nil || r.Rounds == 0 || r.RoundUs.P50 <= 0 {
		t.Errorf("%+v, %v", r, err)
	}
	end.Echo.Size = 1
	if _, err := end.Run(); err == nil {
		t.Error("frames without room for their number were taken")
	}
	var _ = errors.New
}

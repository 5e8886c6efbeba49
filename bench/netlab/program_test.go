//go:build system || long

package netlab

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/cilium/ebpf"
)

// When the delay ring is full, a frame is spared its injected delay. It never bypasses a Link.
func TestFullRingDropsFramesForALink(t *testing.T) {
	Need(t)
	maps, err := newTables()
	if err != nil {
		t.Fatal(err)
	}
	defer maps.close()
	maps.mtu = DefaultMTU
	program, err := ebpf.NewProgram(maps.forwarder(0, canDelay))
	if err != nil {
		t.Fatal(err)
	}
	defer program.Close()
	to := net.HardwareAddr{2, 0, 0, 0, 0, 1}
	frame := append(to, make([]byte, 58)...)
	// send returns the counters after n more frames. Nothing drains the ring.
	send := func(n uint32, shaped uint64) Counters {
		var s settings
		s.setFaults(Faults{DelayPPM: million, Delay: time.Second})
		s.setWord(settingShaped, shaped)
		err := errors.Join(maps.writeSettings(&s), maps.addresses.Put(addressKey(to), uint32(1)))
		_, runErr := program.Run(&ebpf.RunOptions{Data: frame, Repeat: n})
		all, readErr := maps.readCounters(1)
		if err := errors.Join(err, runErr, readErr); err != nil {
			t.Fatal(err)
		}
		return all[0]
	}
	full := send(delayRingBytes/DefaultMTU, 0)
	if full.Undelayed == 0 || full.Forwarded != full.Undelayed || full.Dropped != 0 {
		t.Fatalf("without a Link: %+v", full)
	}
	if got := send(1, 1); got.Forwarded != full.Forwarded || got.Dropped == 0 {
		t.Errorf("with a Link: %+v, before it %+v", got, full)
	}
}

//go:build system || long

package afxdp

import (
	"bytes"
	"runtime"
	"slices"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
)

// Headers are those on the wire, of a frame that was taken and of one that was received. Memory
// outside the port's cells has none.
func TestHeaders(t *testing.T) {
	for _, link := range []string{LinkEthernet, LinkUDP4} {
		t.Run(link, func(t *testing.T) {
			a, b := openPair(t, link)
			check := func(p *Port, f *dataplane.Frame, sent bool) {
				t.Helper()
				packet := slices.Concat(p.Headers(f, sent), f.Data)
				begin, end, key, fault := b.link.Parse(packet)
				if fault != header.OK || b.peers.Find(key) != 0 ||
					!bytes.Equal(packet[begin:end], f.Data) {
					t.Errorf("sent %v: %v, from %x: %x", sent, fault, key, packet)
				}
			}
			one := make([]dataplane.Frame, 1)
			a.Alloc(one)
			one[0].Peer, one[0].Data = 0, append(one[0].Data, make([]byte, 100)...)
			a.TxBurst(one)
			check(a, &one[0], true)
			a.Flush()
			for start := time.Now(); b.RxBurst(one) == 0; runtime.Gosched() {
				if time.Since(start) > waitTimeout {
					t.Fatal("the frame did not come")
				}
			}
			check(b, &one[0], false)
			b.Free(one)
			whole, half := b.umem, len(b.umem)/2
			b.umem = whole[:half]
			defer func() { b.umem = whole }()
			for _, data := range [][]byte{nil, make([]byte, 10), a.umem[:10], whole[half:]} {
				if got := b.Headers(&dataplane.Frame{Data: data}, true); got != nil {
					t.Errorf("headers of memory that is no payload: %x", got)
				}
			}
		})
	}
}

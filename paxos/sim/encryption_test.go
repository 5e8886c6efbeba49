package sim

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
)

// eavesdropper counts the messages that carry values, state or replies, by the way they travel.
type eavesdropper struct {
	w              *world
	sent, readable map[string]int
	pieces         map[uint64]bool
}

func (d *eavesdropper) hear(e simwire.TapEvent) {
	if e.Kind != simwire.Sent {
		return
	}
	h, rest, _ := d.w.read(e.Data)
	d.w.checkSealed(&h, e.Data)
	for len(rest) > 0 {
		var m paxos.Message
		encoded := rest
		rest, _ = paxos.Decode(rest, &m)
		encoded = encoded[:len(encoded)-len(rest)]
		secret, ways := bytes.Repeat([]byte{marker}, 8), []string{m.Kind.String()}
		switch m.Kind {
		case wire.KindReply:
			secret = m.Data
		case wire.KindStatePart:
			secret = bytes.Repeat([]byte{stateMarker}, 8)
		case wire.KindPiece: // only the link layer sends the same piece twice
			id := xxhash.Sum64(encoded) + uint64(e.From)<<8 + uint64(e.To)
			if d.pieces[id] {
				ways = append(ways, "repeat")
			}
			d.pieces[id] = true
		}
		if h.Stream == 0 {
			ways = append(ways, "multicast")
		}
		for _, way := range ways {
			d.sent[way] += bytes.Count(encoded, secret)
			d.readable[way] += bytes.Count(e.Data, secret)
		}
	}
}

// eavesdrop runs a cluster with a key: on a LAN with multicast, through a snapshot, and then on
// far, narrow and lossy links, where the link layer cuts, queues and repeats messages.
func eavesdrop(t *testing.T, encrypt bool) *eavesdropper {
	bed := newTestbed(t, setup{rttNs: 200 * us, valueSize: fullFrames, stateBytes: 100e3,
		adjust: func(p *plan) {
			withMulticast(p)
			p.file.Timing.Lease = 200 * time.Millisecond
			p.file.Window, p.file.ValueBytes = 1<<12, 1<<22
			client := cluster.NewNode(4, cluster.Client)
			client.Endpoint = "z"
			p.file.Nodes, p.file.Encrypt = append(p.file.Nodes, client), encrypt
		}})
	keys, h := seal.Keys{seal.NewKey()}, &bed.faults.hostile
	h.encryptAt, h.nonces = 1, map[nonce]uint64{}
	h.reader = seal.New(seal.Config{Keys: keys, Clients: paxos.SetOf(4)})
	h.sent = digests{}
	for _, m := range bed.machines {
		m.keys = keys
	}
	d := &eavesdropper{bed.world, map[string]int{}, map[string]int{}, map[uint64]bool{}}
	bed.net.Tap(wholeFrames(func(e simwire.TapEvent) {
		h.sent.add(e.Data)
		d.hear(e)
	}))
	leader, followers := bed.elect()
	if leader == nil {
		t.Fatal("no leader")
	}
	b := started{bed, aims{t}, leader, followers}
	b.app(followers[2]).write(4, 100)
	empty := b.returnEmpty(snapshotTrips[0])
	b.until(5*s, func() bool { return empty.restoredAt > 0 })
	b.net.SetAllFaults(simwire.Faults{DelayNs: 10 * ms, DropPPM: 20_000})
	b.setLines(leader, simwire.Line{MTU: 1280}, simwire.Line{})
	b.until(20*s, func() bool { return d.sent["repeat"] > 0 })
	return d
}

// However a value travels, it can be read on the wire without encryption, and not with it.
func TestEncryptionHidesValues(t *testing.T) {
	for _, encrypt := range []bool{false, true} {
		d := eavesdrop(t, encrypt)
		for _, way := range []any{wire.KindSubmitPart, wire.KindAccept, wire.KindReply,
			wire.KindStatePart, wire.KindPiece, "repeat", "multicast"} {
			if d.sent[fmt.Sprint(way)] == 0 {
				t.Errorf("encrypt = %v: nothing travelled by %v", encrypt, way)
			}
		}
		for way, n := range d.sent {
			if n > 0 && (d.readable[way] == 0) != encrypt {
				t.Errorf("encrypt = %v: %d finds in %s", encrypt, d.readable[way], way)
			}
		}
	}
}

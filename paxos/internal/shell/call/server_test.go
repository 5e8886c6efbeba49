package call

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
)

// recorded returns a rig after a call with a long result, and the frames that its caller has sent.
func recorded(t testing.TB) (r *rig, frames []packet) {
	r = newRig(t, 1)
	r.check(t, r.start(r.callers[0], "a long secret"))
	return r, slices.DeleteFunc(slices.Clone(r.seen), func(p packet) bool { return p.outbound })
}

// replay sends frames again from an address. Nothing may reach the log, and no more bytes may come
// back than a Hello has.
func (r *rig) replay(t *testing.T, frames []packet, from dataplane.Addr) {
	t.Helper()
	log := r.log
	for _, p := range frames {
		p.caller, r.flying = from, nil
		r.arrive(p)
		if len(r.flying) > 0 && (p.data[4] != typeHello || len(r.flying) > 1 ||
			len(r.flying[0].data) > len(p.data)) {
			t.Fatalf("a frame of type %d got %d frames back", p.data[4], len(r.flying))
		}
	}
	if r.log != log {
		t.Fatalf("%d values have reached the log", r.log-log)
	}
}

func TestReplayHasNoEffect(t *testing.T) {
	for name, change := range map[string]func(*rig){
		"at once": func(*rig) {},
		"after a restart": func(r *rig) {
			for i := range r.replicas {
				r.restart(i)
			}
		},
		"after a reload of the keys": func(r *rig) {
			for _, f := range r.replicas {
				f.SetKeys(r.keys)
			}
		},
		"after a new connection": func(r *rig) {
			for i := range r.replicas {
				r.callers[0].SetPeer(i, true)
			}
			r.run(10)
		},
		"after an eviction": func(r *rig) {
			for _, f := range r.replicas {
				for range MaxCallers {
					f.vacancy()
				}
				f.all[0].recent, f.hand = false, 0
				f.vacancy()
			}
		},
		"behind the window": func(r *rig) {
			for range 70 {
				r.callers[0].probeAt = 0
				r.run(3)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, frames := recorded(t)
			change(r)
			r.replay(t, frames, addressOf(0))
			r.replay(t, frames, addressOf(1))
			r.check(t, r.start(r.callers[0], "b"))
		})
	}
}

// Not even the holder of a key and a ticket gets results sent to another address.
func TestTicketIsForOneAddress(t *testing.T) {
	for _, steps := range []int{3, 20} { // before and after the replicas have the connection
		r := newRig(t, 0)
		c := r.addCaller(t, r.keys)
		r.run(steps)
		r.flying = nil
		c.send(0, typeCalls, 0, c.out[:headerSize])
		r.replay(t, r.flying, addressOf(1))
	}
}

func TestReplayedAnswersHaveNoEffect(t *testing.T) {
	r, _ := recorded(t)
	c := r.callers[0]
	c.SetPeer(0, true)
	c.Step(r.now) // a Hello is open
	r.flying = nil
	for _, p := range r.seen {
		if p.outbound {
			r.arrive(p)
		}
	}
	if c.peers[0].aead != nil || len(r.flying) > 0 {
		t.Error("an old Welcome has opened a connection")
	}
}

func TestFramesAreEncryptedUnderFreshNonces(t *testing.T) {
	r, _ := recorded(t)
	r.lossy = true
	for i := range 6 {
		r.restart(i % 3)
		r.check(t, r.start(r.callers[0], string(rune('b'+i))+" long secret"))
	}
	type use struct {
		ticket
		nonce [12]byte
	}
	used := map[use]bool{}
	for _, p := range r.seen {
		h, _ := parse(p.data)
		u := use{h.ticket, [12]byte((&connection{}).nonceOf(&h))}
		repeatsNonce := h.kind >= typeCalls && used[u]
		if bytes.Contains(p.data, []byte("secret")) || repeatsNonce {
			t.Fatalf("frame %+v is readable, or repeats a nonce", h)
		}
		used[u] = h.kind >= typeCalls
	}
}

func TestEachBitIsAuthenticated(t *testing.T) {
	r := newRig(t, 0)
	c := r.addCaller(t, r.keys)
	r.start(c, "a")
	for c.Pending() {
		for _, p := range slices.Clone(r.flying) {
			sent := len(r.seen)
			log := r.log
			peers := c.peers
			for bit := range 8 * len(p.data) {
				p.data[bit/8] ^= 1 << (bit % 8)
				r.arrive(p)
				p.data[bit/8] ^= 1 << (bit % 8)
			}
			for i := range peers {
				peers[i].nonce = c.peers[i].nonce // scratch space
			}
			isRefusal := func(p packet) bool { return p.data[4] == typeRefusal }
			r.seen = slices.DeleteFunc(r.seen, isRefusal)
			r.flying = slices.DeleteFunc(r.flying, isRefusal)
			if len(r.seen) != sent || r.log != log || peers != c.peers {
				t.Fatalf("an altered frame of type %d was accepted", p.data[4])
			}
		}
		r.run(1)
	}
}

func TestKeys(t *testing.T) {
	r := newRig(t, 1)
	old, next := r.keys[0], seal.NewKey()
	if c := NewCaller(Config{}); c.SetKeys(seal.Keys{seal.Plain, old}) == nil ||
		c.SetKeys(seal.Keys{old.ForClient(51)}) == nil {
		t.Error("a caller takes a key that is not the cluster's")
	}
	early := r.addCaller(t, seal.Keys{next})
	if r.run(10); early.Via() >= 0 {
		t.Fatal("an unknown key was accepted")
	}
	for _, f := range r.replicas {
		f.SetKeys(seal.Keys{old, next})
	}
	r.check(t, r.start(r.callers[0], "a"), r.start(early, "b"))
	for _, f := range r.replicas {
		f.SetKeys(seal.Keys{next})
	}
	r.start(r.callers[0], "c")
	if r.run(3000); len(r.applied) != 2 {
		t.Errorf("a dropped key was accepted: %q", r.applied)
	}
}

// A caller moves to its new key as soon as the replicas take it, and they count the others.
func TestCallersAreCountedByKey(t *testing.T) {
	r := newRig(t, 3)
	old, next := r.keys[0], seal.NewKey()
	counts := func(want string) {
		t.Helper()
		if got := fmt.Sprint(r.replicas[2].Callers(r.now)); got != want {
			t.Errorf("the callers are %s, want %s", got, want)
		}
	}
	setKeys := func(c *Caller) {
		if err := c.SetKeys(forCallers(t, next)); err != nil {
			t.Fatal(err)
		}
	}
	setKeys(r.callers[0]) // too early: it keeps its connections
	r.check(t, r.start(r.callers[0], "a"))
	for _, f := range r.replicas {
		f.SetKeys(seal.Keys{next, old})
	}
	counts("map[send:0 take:3]")
	r.run(3 * probeNs / stepNs)
	counts("map[send:1 take:2]")
	setKeys(r.callers[1])
	r.run(10)
	counts("map[send:2 take:1]")
	r.callers = r.callers[:2]
	r.now += 60e9
	r.run(10)
	counts("map[send:2 take:0]")
}

// A caller's frame becomes a value with calls, and no other entry of the log.
func TestCallerSubmitsOnlyCalls(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	for kind := range byte(2 * ValueKind) {
		frame := c.lanes[Command].head().append(c.out[:headerSize])
		frame[headerSize] = kind
		r.flying = nil
		c.send(0, typeCalls, 0, frame)
		value, _, _ := r.replicas[0].Receive(r.now, r.flying[0].data, addressOf(0))
		if (value != nil) != (kind == ValueKind) {
			t.Errorf("for a value of kind %d the replica submits %x", kind, value)
		}
	}
}

func TestProbesBringTheRoster(t *testing.T) {
	r := newRig(t, 1)
	var got string
	c, long := r.callers[0], strings.Repeat("x", MaxValue-4-4)
	c.cfg.Roster = func(version uint32, addresses string) { got = fmt.Sprint(version, addresses) }
	for roster, want := range map[string]string{"a:1 b:2": "5a:1 b:2",
		"a:1 " + long: "5a:1 " + long, "a:1 " + long + " b": "5a:1 " + long,
		"a:1 y" + long: "5a:1", "abcde" + long: "5"} {
		r.roster, c.probeAt = roster, 0
		if r.run(3); got != want || c.Silent(0) {
			t.Errorf("the caller has %d bytes, want %d", len(got), len(want))
		}
	}
}

// A Hello of another key or group gets as many bytes back, and none that depends on the replica.
func TestRefusal(t *testing.T) {
	for name, change := range map[string]func(*Caller){
		"key":   func(c *Caller) { c.key = newSigner([]byte("another")) },
		"group": func(c *Caller) { c.cfg.Group++ },
	} {
		r := newRig(t, 0)
		c := r.addCaller(t, r.keys)
		change(c)
		r.replicas[2].down = true
		r.run(3)
		if refused, peers := c.Refusals(); refused != 2 || peers != 3 || c.Via() >= 0 {
			t.Fatalf("%s: %d of %d peers have refused", name, refused, peers)
		}
		want := slices.Clone(r.seen[0].data)
		want[4] = typeRefusal
		want[5] = 0 // the caller's flags
		clear(want[headerSize:])
		if got := r.seen[3].data; !bytes.Equal(got, want) {
			t.Errorf("%s: the reply is\n%x, want\n%x", name, got, want)
		}
		r.replay(t, []packet{{data: want}}, addressOf(0))
		r.replicas[0].down, r.replicas[1].down = true, true
		r.run(3 * probeNs / stepNs)
		if refused, _ := c.Refusals(); refused != 0 {
			t.Errorf("%s: replicas that are down count as refusing", name)
		}
	}
}

func TestCallerSpeaksForItself(t *testing.T) {
	r := newRig(t, 2)
	c := r.callers[0]
	c.send(0, typeCalls, 0, (&Head{Caller: r.callers[1].id, Oldest: 5}).append(c.out[:headerSize]))
	_, _, drop := r.replicas[0].Receive(r.now, r.flying[0].data, addressOf(0))
	if drop != wire.DropMessage {
		t.Errorf("the frame was dropped for %v", drop)
	}
}

type silentHost struct{}

func (silentHost) State() State                { return State{Flags: Serves, Limit: MaxValue} }
func (silentHost) Roster() (uint32, string)    { return 0, "" }
func (silentHost) Send(dataplane.Addr, []byte) {}

func TestReplicaAllocatesNothing(t *testing.T) {
	r := newRig(t, 1)
	f, c := r.replicas[0], r.callers[0]
	f.host = silentHost{}
	encoded := make([]byte, 0, 2000)
	result := make([]byte, 1500)
	sent := []byte(nil)
	c.cfg.Send = func(_ int, frame []byte) { sent = frame }
	hello := r.seen[0].data
	apply := func([]byte) (Status, []byte) { return Result, result }
	allocations := testing.AllocsPerRun(100, func() {
		c.lanes[Command].oldest++
		frame := c.lanes[Command].head().append(c.out[:headerSize])
		c.send(0, typeCalls, 0, append(frame, 1, 0, 0, 0, 'a'))
		value, _, _ := f.Receive(r.now, sent, addressOf(0))
		f.table.Begin(HeadOf(value), 0)
		a := f.table.Apply(value[HeadSize:], apply)
		f.store.Offer(&a)
		f.Answer(a.Append(encoded))
		f.Flush()
		f.Receive(r.now, hello, addressOf(0))
	})
	if allocations != 0 {
		t.Errorf("%v allocations a call", allocations)
	}
}

// FuzzServer gives a replica any frame, and any body in an authentic frame.
func FuzzServer(f *testing.F) {
	_, frames := recorded(f)
	for _, p := range frames {
		f.Add(p.data)
	}
	head := (&Head{Answerer: 1}).append(nil)
	f.Add(append(slices.Clone(head), 1, 0, 0, 0, 'a', 5, 0, 0, 0, 0, 255, 255, 255, 255))
	f.Add(append(slices.Clone(head), 2, 0, 0, 0, 0, 0))
	f.Add(append(slices.Clone(head), 0, 0, 0, 0))
	f.Add(append(slices.Clone(head), 9, 0, 0, 0, 'a'))
	f.Add(append(slices.Clone(head), 9))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := newRig(t, 1)
		r.arrive(packet{caller: addressOf(0), data: b})
		if c := r.callers[0]; len(b) >= HeadSize && len(b) <= MaxValue {
			for _, kind := range append(typeOfKind[:], typeMembers, typeParts) {
				frame := append(c.out[:headerSize], b...)
				le.PutUint64(frame[headerSize+2:], c.id)
				c.send(0, kind, 0, frame)
			}
		}
		r.run(3)
	})
}

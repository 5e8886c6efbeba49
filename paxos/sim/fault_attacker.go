package sim

import (
	"fmt"
	"slices"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/seal"
	"wirepaxos/paxos/stranger"
)

// hostile models an attacker who sees every frame, and the operator who rotates the keys.
type hostile struct {
	random   random
	stranger *stranger.Stranger // nil: there is none
	buffer   []byte
	sent     digests  // all authentic frames
	step     int      // key rotation steps that all machines have completed
	corrupt  *machine // whose client's key the attacker has; may be nil
	ahead    int      // machines that have also completed step+1

	encryptAt int              // the step from which key files say "encrypt"
	reader    *seal.Guard      // decrypts frames for checkers and the trace; nil: there are no keys
	nonces    map[nonce]uint64 // the digest of the frame that used each
}

func newHostile(w *world, seed uint64) (h hostile) {
	h.random = newRandom(seed, "stranger")
	if w.profile.attackNs == 0 && w.profile.keysNs == 0 {
		return h
	}
	r := random{state: h.random.next()}
	s := stranger.New(r.next, w.profile.tricks...)
	h.stranger, h.buffer, h.sent = s, make([]byte, w.plan.file.MTU), digests{}
	w.net.Tap(func(e simwire.TapEvent) {
		if e.Kind == simwire.Sent && longframe.Is(e.Data) {
			s.Hear(e.Data)
		}
	})
	w.net.Tap(wholeFrames(func(e simwire.TapEvent) {
		if bootstrap.Is(e.Data) { // it has no nonce, and is not encrypted
			return
		}
		// what others forward stays within their host, and may be forged
		if h, _, _ := w.parse(e.Data); e.Kind == simwire.Sent && w.home[h.Sender] == e.From {
			w.faults.hostile.sent.add(e.Data)
			w.checkSealed(&h, e.Data)
			if len(e.Data) <= w.plan.file.MTU {
				s.Hear(e.Data)
			}
		}
	}))
	return h
}

// harm sends a few hostile frames.
func (f *faults) harm() {
	h := &f.hostile
	for range h.random.between(1, 16) {
		frame, ok := h.stranger.Next(h.buffer)
		if !ok {
			continue
		}
		f.tally["hostile: "+frame.Trick.String()]++
		to := f.w.machines[f.w.home[frame.To]].nic
		f.w.net.Forge(f.w.home[frame.From], simwire.Address(to), frame.Data)
	}
}

// keysAt returns the cluster's keys after a number of steps. A key rotation takes three: first each
// machine accepts the next key, then it sends with it, then it drops the last one.
func (f *faults) keysAt(step int) seal.Keys {
	key := func(number int) string {
		r := newRandom(f.seed, fmt.Sprint("key ", number))
		return fmt.Sprintf("cluster:%016x%016x%016x%016x", r.next(), r.next(), r.next(), r.next())
	}
	last, next := key(step/3), key(step/3+1)
	encrypt := ""
	if step >= f.hostile.encryptAt {
		encrypt = "encrypt\n"
	}
	keys, err := seal.Parse(encrypt + []string{"send " + last, "send " + last + "\ntake " + next,
		"send " + next + "\ntake " + last}[step%3])
	if err != nil {
		panic(fmt.Sprintf("sim: %v", err))
	}
	return keys
}

// changeKeys makes the next step on one machine, whether it is up or not.
func (f *faults) changeKeys() {
	h := &f.hostile
	m := f.w.machines[h.ahead]
	m.keys = f.keysAt(h.step + 1)
	m.reloadKeys()
	if h.step+1 == h.encryptAt && m.up() {
		f.tally["switches to encryption"]++
	}
	if m == h.corrupt {
		f.corruptClient()
	}
	h.ahead++
	if h.ahead == len(f.w.machines) {
		h.ahead, h.step = 0, h.step+1
		f.tally["steps of key changes"]++
		f.updateReader()
	}
}

// startKeys gives all machines the first key. In half of the runs the attacker gets a client's.
func (f *faults) startKeys() {
	if f.w.profile.keysNs == 0 {
		return
	}
	f.drawEncryption()
	for _, m := range f.w.machines {
		m.keys = f.keysAt(0)
	}
	i := slices.IndexFunc(f.w.machines, (*machine).isClient)
	if f.hostile.random.percent(50) && i >= 0 {
		f.hostile.corrupt = f.w.machines[i]
		f.corruptClient()
	}
}

func (f *faults) corruptClient() {
	m := f.hostile.corrupt
	f.hostile.stranger.Corrupt(paxos.NodeID(m.ids[0]), m.ownKeys())
}

// isClient reports whether the machine runs a client and nothing else.
func (m *machine) isClient() bool {
	return len(m.endpoint.Nodes) == 1 && m.endpoint.Nodes[0].Roles == cluster.Client
}

// ownKeys returns the keys that the machine's key file has.
func (m *machine) ownKeys() seal.Keys {
	if m.keys == nil || !m.isClient() {
		return m.keys
	}
	keys, err := m.keys.ForClient(paxos.NodeID(m.ids[0]))
	if err != nil {
		panic(fmt.Sprintf("sim: %v", err))
	}
	return keys
}

func (m *machine) reloadKeys() {
	if m.up() {
		m.node.SetKeys(m.ownKeys())
	}
}

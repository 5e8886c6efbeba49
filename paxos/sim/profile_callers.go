package sim

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/internal/shell/call"
)

// The profile "callers" is a history with remote clients. They write to the ledger and query it,
// while members are changed, restarted, paused and cut off (profile_callers_faults.go).
//
// A request is an id u64, the length of the result's padding u16, the milliseconds that it takes
// u16, and any bytes.
//
// A result is a state of the ledger: the number of writes, and their hash. Those numbers order all
// calls. So the history is linearizable if each write has one place, and no result is older than
// one that anybody had been shown when its call began.

const (
	callerMachines = 3
	requestHeader  = 13 // with the first byte of a call

	longCallPackets = "packets of callers' long frames"
)

// caller is a remote client on a machine of its own. It has the addresses of all servers.
type caller struct {
	*machine
	h        *history
	caller   *call.Caller
	follower *call.Follower // may be nil
	socket   *addressedPort
	open     int      // calls that have not ended
	resting  bool     // it begins none by itself
	seen     uint64   // the most writes that a result has shown to it
	servedAt [3]int64 // by kind: when the last call began that was answered

	lastCommand uint64   // its id, in a stream
	gateway     *gateway // nil: it has no name

	lost      [][]byte // all events before a restore that has lost some of its own; nil: none has
	isPlacing bool     // its follower of new events has yet to begin
	mustSkip  uint64   // events that are not new to that follower
}

// promise is the owner of a call.
type promise struct {
	begun   int64
	mustSee uint64 // writes
}

// addCallers makes the remote clients, which have yet to dial. Call it before any server starts.
func (h *history) addCallers(count int) (callers []*caller) {
	h.keys = h.w.faults.keysAt(0)
	h.places = map[uint64]int{}
	h.hashes = []uint64{0}
	h.runs = map[uint64]int{}
	for i := range count {
		m := newMachine(h.w, historyMachines+i, cluster.Endpoint{}, &h.random)
		m.name = fmt.Sprint("caller ", i+1)
		h.w.net.Address(m.name)
		h.w.machines, h.w.turnAt = append(h.w.machines, m), append(h.w.turnAt, never)
		callers = append(callers, &caller{machine: m, h: h})
	}
	return callers
}

// playCallers is the whole run.
func (h *history) playCallers() {
	callers := h.addCallers(callerMachines)
	h.tick()
	h.found(pick(&h.random, 3, 3, 5))
	for _, c := range callers {
		c.dial()
		c.follow(0, 0)
	}
	h.disturb(callers)
	for rounds := h.random.between(2, 3); rounds > 0 && !h.w.over(); rounds-- {
		h.pause(2 * s)
		h.restart("restarts of one", pick(&h.random, h.members...))
		if h.w.profile.gateways && h.random.percent(40) {
			h.restart("restarts of all", h.members...)
		}
		if len(h.members) < 5 && h.random.percent(30) {
			h.grow(5)
		} else {
			h.replace(pick(&h.random, h.members...))
		}
	}
	h.awaitCallers(callers, historyBoundNs)
	h.endFaults(callers)
	h.awaitFollowers(callers, historyBoundNs)
	h.stallQueries(callers)
	h.cutOffReader(callers)
}

// awaitCallers waits until each caller has the answer to a new call of each kind.
func (h *history) awaitCallers(callers []*caller, bound int64) {
	since := h.w.now
	h.await("service for callers", bound, func() string {
		for _, c := range callers {
			if slices.Min(c.servedAt[:]) <= since {
				return c.name + " gets no answer"
			}
		}
		return ""
	})
}

func (c *caller) dial() {
	var far []cluster.Endpoint
	for _, v := range c.h.servers {
		far = append(far, cluster.Endpoint{IP: v.address().Addr(), Port: v.address().Port()})
	}
	c.socket = c.openAddressed(far)
	if c.w.profile.gateways {
		c.gateway = &gateway{}
	}
	c.startProcess()
	c.poll()
}

// startProcess gives the machine a new call.Caller.
func (c *caller) startProcess() {
	f := c.w.plan.file
	c.caller = call.NewCaller(call.Config{Group: paxos.Group(f.Group), ID: c.random.next(),
		Retry: int64(f.Timing.ClientRetry), MTU: f.MTU, Send: c.send})
	if g := c.gateway; g != nil {
		c.caller.KeepName()
		g.dials = true
		g.claim = nil
	} else if c.w.profile.streams {
		c.caller.KeepOrder()
	}
	keys, err := c.h.keys.ForCallers()
	if err == nil {
		err = c.caller.SetKeys(keys)
	}
	if err != nil {
		panic(err) // the simulator has made the keys
	}
	for i := range c.h.servers {
		c.caller.SetPeer(i, true)
	}
}

func (c *caller) send(peer int, frame []byte) {
	if longframe.IsOfCall(frame) {
		c.w.features[longCallPackets]++
	}
	var one [1]dataplane.Frame
	if c.socket.Alloc(one[:]) == 1 {
		one[0].Peer, one[0].Data = dataplane.Peer(peer), append(one[0].Data, frame...)
		c.socket.TxBurst(one[:])
	}
}

// poll is a turn of the caller.
func (c *caller) poll() {
	w := c.w
	w.events.Add(max(w.now+c.random.between(200*us, 2*ms), c.pausedUntil), c.poll)
	now := c.clock.local(w.now)
	var frames [32]dataplane.Frame
	n := c.socket.RxBurst(frames[:])
	for _, f := range frames[:n] {
		if g := c.gateway; g != nil && g.predecessor != nil {
			g.predecessor.Receive(now, bytes.Clone(f.Data))
		}
		c.caller.Receive(now, f.Data)
	}
	c.socket.Free(frames[:n])
	for _, k := range c.caller.Ended {
		c.check(k)
	}
	c.caller.Ended = c.caller.Ended[:0]
	c.takeEvents()
	isReady := c.gateway == nil || c.runGateway(now)
	if isReady && c.open < 4 && !c.resting && c.random.percent(5) {
		c.begin()
	}
	c.caller.Step(now)
	c.socket.Flush()
}

func (c *caller) begin() {
	p := &promise{begun: c.w.now, mustSee: uint64(c.h.mustSee())}
	k := &call.Call{Kind: pick(&c.random, call.Command, call.Query, call.StaleQuery), Owner: p}
	if k.Kind == call.Command && c.w.profile.streams {
		c.beginCommands(c.random.between(1, maxStreamBurst))
		return
	}
	k.Data = c.request(k.Kind)
	switch k.Kind {
	case call.Command:
		p.mustSee++ // its own
	case call.StaleQuery:
		p.mustSee = c.seen
	}
	c.open++
	c.caller.Start(k)
}

// request returns the data of a new call. A few have a long result, are long, or are slow.
func (c *caller) request(kind call.Kind) []byte {
	r := &c.random
	var padding, slowMs, words int64
	if r.percent(5) {
		padding = r.below(pick[int64](r, 2000, 40_000))
	}
	if kind != call.Command && r.percent(4) {
		words = r.below(500)
	}
	if largest := c.caller.LargestCommand(); kind == call.Command && largest > call.MaxValue &&
		r.percent(5) {
		words = r.below(int64(largest-requestHeader-c.tagSize()) / 8)
	}
	if kind != call.Command && !c.h.calm && r.below(150) == 0 {
		c.h.note("slow queries")
		slowMs = r.below(1500)
	}
	b := binary.LittleEndian.AppendUint64([]byte{1}, r.next())
	b = binary.LittleEndian.AppendUint32(b, uint32(padding|slowMs<<16))
	for range words {
		b = binary.LittleEndian.AppendUint64(b, r.next())
	}
	return b
}

// padResult adds the padding that a request asks for. Each byte depends on the state, the whole
// request and its own place, so parts cannot be mixed up unnoticed.
func padResult(state, request []byte) []byte {
	if len(request) < 12 { // a server's own write
		return state
	}
	sum := crc32.ChecksumIEEE(state) ^ crc32.ChecksumIEEE(request)
	for i := range 1 + uint32(binary.LittleEndian.Uint16(request[8:]))/4 {
		state = binary.LittleEndian.AppendUint32(state, sum+i)
	}
	return state
}

// noteQuery counts a run of a query, and returns how long it takes.
func (h *history) noteQuery(query []byte) int64 {
	h.runs[binary.LittleEndian.Uint64(query)]++
	return int64(binary.LittleEndian.Uint16(query[10:])) * ms
}

// check checks a call that has ended. None may fail: the replicas keep all results.
func (c *caller) check(k *call.Call) {
	p, isCall := k.Owner.(*promise)
	if !isCall {
		c.resume()
		return
	}
	h := c.h
	if c.gateway != nil && k.Kind == call.Command {
		k = new(*k)
		k.Data = c.gateway.untag(k.Data)
	}
	kind := [...]string{remoteWrites, remoteQueries, staleQueries}[k.Kind]
	if k.Status == 0 && k.Deadline != 0 { // it was given up: see profile_overload.go
		c.open--
		return
	}
	if k.Status != call.Result {
		c.w.suite.Fail("answered", "one of the %s of %s has status %d", kind, c.name, k.Status)
		return
	}
	writes, hash := binary.LittleEndian.Uint64(k.Result), binary.LittleEndian.Uint64(k.Result[8:])
	switch place := h.places[binary.LittleEndian.Uint64(k.Data[1:])]; {
	case !bytes.Equal(k.Result, padResult(k.Result[:16:16], k.Data[1:])):
		c.w.suite.Fail("answered", "one of the %s of %s has a damaged result", kind, c.name)
	case writes < p.mustSee:
		c.w.suite.Fail("linearizable", "one of the %s of %s shows %d writes, and must show %d",
			kind, c.name, writes, p.mustSee)
	case hash != h.hashes[writes] || k.Kind == call.Command && place != int(writes) ||
		k.Kind != call.Command && place != 0:
		c.w.suite.Fail("linearizable", "one of the %s of %s shows %d writes, and is write %d", kind,
			c.name, writes, place)
	}
	c.open--
	c.seen, c.servedAt[k.Kind] = max(c.seen, writes), p.begun
	h.shown = max(h.shown, int(writes))
	c.w.features[kind]++
}

// mustSee returns the most writes that any answer has shown.
func (h *history) mustSee() int { return max(len(h.answered), h.shown) }

// checkWrite checks that a write has the same place on all servers, and no second one.
func (h *history) checkWrite(v *server, id uint64, hashes []uint64) {
	n := len(hashes)
	if n == len(h.hashes) && h.places[id] == 0 {
		h.places[id], h.hashes = n, append(h.hashes, hashes[n-1])
		h.checkOrder(v, id)
	}
	if h.places[id] != n || h.hashes[n] != hashes[n-1] {
		h.w.suite.Fail("linearizable", "%v applies write %d as write %d", v, h.places[id], n)
	}
}

package call

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/seal"
)

// rig is three replicas on one log, and their callers, in virtual time. A frame takes one step.
type rig struct {
	now      paxos.Time
	keys     seal.Keys
	replicas []*fakeReplica
	callers  []*Caller
	leader   int
	level    uint8
	limit    uint16 // of the replicas' values
	roster   string
	log      paxos.Instance
	applied  []string // by the first replica
	ran      []int    // the replica of each run of a query
	random   *rand.Rand
	lossy    bool   // a tenth each of the frames is lost, doubled and delayed
	blocked  uint32 // bit k: frames to peer k are lost
	frozen   bool   // the callers do not run, and frames to them wait
	line     *line  // may be nil
	flying   []packet
	seen     []packet // all that were sent

	takes  func(Turn) bool   // for Server.Filter; nil: the replicas take all commands
	limits func([]byte) bool // the calls that takes is asked about; nil: all
}

type packet struct {
	replica  int
	caller   dataplane.Addr
	outbound bool // from the replica
	data     []byte
}

type fakeReplica struct {
	*Server
	rig     *rig
	index   int
	table   Table
	runner  *Runner
	busy    bool           // its state machine takes no queries
	backlog [][]byte       // they wait here
	during  func()         // runs once, inside the next query
	lags    paxos.Instance // it reports so much less than it has applied
	count   int
	down    bool
	cut     bool // it answers probes, but its values are lost
	stalled bool
	lacks   Flags
}

// Limits and Admit implement Gate.
func (r *rig) Limits(data []byte) bool { return r.limits == nil || r.limits(data) }
func (r *rig) Admit(turn Turn) bool    { return r.takes(turn) }

const stepNs = 100_000

func addressOf(caller int) dataplane.Addr {
	return dataplane.Addr{IP: netip.AddrPortFrom(netip.IPv6Loopback(), uint16(1+caller))}
}

// newRig returns replicas whose frames have one packet, as below wire.LevelLongCalls.
func newRig(t testing.TB, callers int) *rig { return newRigFor(t, callers, MaxValue) }

func newRigFor(t testing.TB, callers int, limit uint16) *rig {
	r := &rig{now: 1, limit: limit, keys: seal.Keys{seal.NewKey()},
		random: rand.New(rand.NewPCG(1, 2))}
	for i := range 3 {
		r.replicas = append(r.replicas, &fakeReplica{rig: r, index: i})
		r.restart(i)
	}
	for range callers {
		r.addCaller(t, forCallers(t, r.keys[0]))
	}
	r.run(10)
	return r
}

func forCallers(t testing.TB, k seal.Key) seal.Keys {
	keys, err := seal.Keys{k}.ForCallers()
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func (r *rig) restart(i int) {
	f := r.replicas[i]
	f.Server = NewServer(f, &Store{Crowded: func() bool { return false }}, 7, 1, r.keys, 1500)
	f.runner = &Runner{Store: f.store, Query: f.execute, Answer: f.pass}
}

// pass gives an answer to the server.
func (f *fakeReplica) pass(a Answer) { f.Answer(a.Append(nil)) }

func (r *rig) addCaller(t testing.TB, keys seal.Keys) *Caller {
	at := addressOf(len(r.callers))
	c := NewCaller(Config{Group: 1, ID: r.random.Uint64(), Retry: 10e6, MTU: 1500,
		Send: func(peer int, frame []byte) {
			from := at
			if peer >= len(r.replicas) { // a second address, behind a proxy
				from.IP = netip.AddrPortFrom(netip.IPv4Unspecified(), at.IP.Port())
			}
			if r.blocked&(1<<peer) == 0 {
				r.send(packet{peer % len(r.replicas), from, false, frame})
			}
		}})
	if err := c.SetKeys(keys); err != nil {
		t.Fatal(err)
	}
	for i := range r.replicas {
		c.SetPeer(i, true)
	}
	r.callers = append(r.callers, c)
	return c
}

func (f *fakeReplica) State() State {
	s := State{Node: paxos.NodeID(f.index + 1), Flags: Serves | Early | Queries | Lists | Parts,
		Limit: f.rig.limit, Delivered: f.rig.log - f.lags, Level: f.rig.level}
	if f.index == f.rig.leader {
		s.Flags |= Leads
	}
	if f.cut || f.stalled {
		s.Flags |= Stalled
	}
	s.Flags &^= f.lacks
	return s
}

func (f *fakeReplica) Roster() (uint32, string) { return 5, f.rig.roster }

func (f *fakeReplica) Send(to dataplane.Addr, frame []byte) {
	f.rig.send(packet{f.index, to, true, frame})
}

func (r *rig) send(p packet) {
	p.data = slices.Clone(p.data)
	r.flying, r.seen = append(r.flying, p), append(r.seen, p)
}

// resultOf returns the result of the nth command. That of "long" has several bursts.
func resultOf(command []byte, n int) []byte {
	result := fmt.Appendf(nil, "%s is %d", command, n)
	if _, size, ok := bytes.Cut(command, []byte("KiB=")); ok {
		kib, _ := strconv.Atoi(string(size))
		return append(result, make([]byte, kib<<10)...)
	}
	for i := 0; bytes.Contains(command, []byte("long")) && len(result) < 3*Burst; i++ {
		result = fmt.Append(result, " ", i)
	}
	return result
}

// choose has all replicas apply a value.
func (r *rig) choose(value []byte) {
	for _, f := range r.replicas {
		f.table.Begin(HeadOf(value), r.log)
		for rest := value[HeadSize:]; len(rest) > 0; {
			var record Record
			record, rest = Cut(rest)
			a := f.table.Apply(record, func(data []byte) (Status, []byte) {
				if f.index == 0 {
					r.applied = append(r.applied, string(data))
				}
				f.count++
				return Result, resultOf(data, f.count-1)
			})
			if a.Status != 0 && !f.down && int(HeadOf(value).Answerer) == f.index+1 {
				f.store.Offer(&a)
				f.pass(a)
			}
		}
		f.Flush()
	}
	r.log++
}

func (r *rig) arrive(p packet) {
	f := r.replicas[p.replica]
	switch i := int(p.caller.IP.Port()) - 1; {
	case p.outbound && r.frozen:
		r.flying = append(r.flying, p)
	case p.outbound && i < len(r.callers):
		r.callers[i].Receive(r.now, p.data)
	case !p.outbound && !f.down:
		switch value, kind, _ := f.Receive(r.now, p.data, p.caller); {
		case value == nil:
		case kind == StaleQuery && HeadOf(value).Since <= f.State().Delivered,
			kind != Command && !f.cut:
			f.query(slices.Clone(value))
		case !f.cut && r.takes != nil:
			r.choose(f.Filter(slices.Clone(value), r))
		case !f.cut:
			r.choose(slices.Clone(value))
		}
	}
}

// query runs the queries of a value.
func (f *fakeReplica) query(value []byte) {
	if f.busy {
		f.backlog = append(f.backlog, value)
		return
	}
	f.runner.Begin(HeadOf(value))
	for rest := value[HeadSize:]; len(rest) > 0; {
		var record Record
		record, rest = Cut(rest)
		f.runner.Run(record)
	}
	f.Flush()
}

// execute gives each run a result of its own, whose bytes are all equal: the number of the run. The
// query has the length in KiB. A query that is no number is its own result.
func (f *fakeReplica) execute(data []byte) (Status, []byte) {
	f.rig.ran = append(f.rig.ran, f.index)
	if during := f.during; during != nil {
		f.during, f.busy = nil, true
		during()
		f.busy = false
	}
	kib, err := strconv.Atoi(string(data))
	if err != nil {
		return Result, data
	}
	return Result, bytes.Repeat([]byte{byte(len(f.rig.ran))}, 1+kib<<10)
}

// cycle does what a replica does without a frame.
func (f *fakeReplica) cycle() {
	f.Tick(f.rig.now)
	if !f.down {
		f.SendEvents()
	}
	for ; !f.busy && len(f.backlog) > 0; f.backlog = f.backlog[1:] {
		f.query(f.backlog[0])
	}
	if !f.busy && f.runner.Resumable() {
		f.runner.Schedule()
		f.runner.Resume()
		f.Flush()
	}
}

func (r *rig) run(steps int) {
	for range steps {
		r.now += stepNs
		flying := r.flying
		r.flying = nil
		if r.line != nil {
			flying = r.line.carry(r, flying)
		}
		for _, p := range flying {
			fate := r.random.IntN(10)
			if r.lossy && fate < 2 {
				r.flying = append(r.flying, p)
			}
			isWithheld := r.lossy && (fate == 0 || fate == 2)
			if !isWithheld {
				r.arrive(p)
			}
		}
		for _, f := range r.replicas {
			f.cycle()
		}
		for _, c := range r.callers {
			if !r.frozen {
				c.Step(r.now)
			}
			c.Ended = c.Ended[:0]
		}
	}
}

func (r *rig) start(c *Caller, data string) *Call {
	call := &Call{Data: []byte(data)}
	c.Start(call)
	return call
}

// finish runs until all calls have ended, for a virtual minute at most.
func (r *rig) finish(t testing.TB) {
	t.Helper()
	for until := r.now + 60e9; slices.ContainsFunc(r.callers, (*Caller).Pending); r.run(1) {
		if r.now > until {
			t.Fatal("calls do not end")
		}
	}
}

// check wants each call to be applied once, with the result of that time.
func (r *rig) check(t testing.TB, calls ...*Call) {
	t.Helper()
	r.finish(t)
	places := map[string]int{}
	for i, data := range r.applied {
		if _, twice := places[data]; twice {
			t.Fatalf("%.20q was applied twice", data)
		}
		places[data] = i
	}
	for _, k := range calls {
		if k.Status != Result || !bytes.Equal(k.Result, resultOf(k.Data, places[string(k.Data)])) {
			t.Fatalf("%.20q has status %d and the result %.40q", k.Data, k.Status, k.Result)
		}
	}
}

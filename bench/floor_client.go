package bench

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"wirepaxos/dataplane"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/loopsurvey"
)

// FloorSystem is the Config.System of the floor, the no-protocol baseline (floor_wire.go).
const FloorSystem = "floor"

// maxFloorLoss is the share of its bytes that a run may lose. Lost bytes count as delivered.
const maxFloorLoss = 0.01

// FloorClient is the client of the no-protocol baseline. It implements dataplane.Task.
type FloorClient struct {
	Clock  func() int64              // as in Echo
	Survey func() *loopsurvey.Survey // as in FloorReplica

	before, after *loopsurvey.Survey

	cfg      LoadConfig
	port     floorPort
	peers    []dataplane.Peer
	replicas []floorProgress // indexed like peers
	stream   floorStream
	window   int64 // maximum bytes in flight, so that no receive ring overflows
	done     func()

	awaited        uint32 // the frame kind expected next; 0: the run is over
	heard, retryAt int64  // the last progress; the next query or probe
	until          int64  // the end of the measurement
	cpuNs          int64  // of this process

	sent                int64   // bytes
	submitted, finished int64   // values
	times               []int64 // ring: when each outstanding value was submitted
	account             *Account

	arrivals *arrivals     // nil: a closed loop
	endedAt  int64         // when an open loop submitted for the last time; 0: not yet
	follower *FloorReplica // nil: none shares the client's port
}

type floorProgress struct {
	answer                 uint32 // frame kind of the replica's last answer
	acked, received, cpuNs int64
	before, after          *loopsurvey.Survey
	text                   []byte // the parts of a survey that have arrived
}

// NewFloorClient makes the client of some replicas, the leader first. cfg is a valid load with a
// duration; its ReadyNs bounds every wait. Unless batches is set, each value and each
// acknowledgement has a frame of its own. At the end it calls done, on the loop.
func NewFloorClient(cfg LoadConfig, batches bool, port dataplane.Port, replicas []dataplane.Peer,
	done func()) (c *FloorClient, err error) {
	c = &FloorClient{
		cfg: cfg, port: floorPort{Port: port, run: rand.Uint32() | 1, unbatched: !batches},
		peers: replicas, done: done,
		replicas: make([]floorProgress, len(replicas)), stream: floorStream{peer: replicas[0]},
		times: make([]int64, cfg.Sessions*cfg.Outstanding), account: NewAccount(0),
		awaited: floorAnswer, window: math.MaxInt32,
	}
	if p, ok := port.(interface{ RxCapacity() int }); ok { // assume that replicas have the same
		frames, bytes := int64(p.RxCapacity()/2), c.port.maxPayload()
		if !batches || cfg.Rate != 0 { // each value may have a frame, and one from each follower
			frames, bytes = frames/int64(len(replicas)), min(bytes, int64(cfg.Size))
		}
		c.window = max(frames*bytes, int64(cfg.Size))
	}
	if cfg.Rate != 0 {
		c.arrivals, err = newArrivals(&cfg)
	}
	return c, err
}

// AddFollower adds a follower that shares the client's port and loop, as replicas on the client's
// machine do. It acknowledges without a frame. Call it before the first Cycle.
func (c *FloorClient) AddFollower() *FloorReplica {
	c.follower = &FloorReplica{}
	c.replicas = append(c.replicas, floorProgress{answer: floorLastAnswer})
	return c.follower
}

// Cycle receives acknowledgements and sends new values.
func (c *FloorClient) Cycle(now int64) (work int) {
	if c.heard == 0 {
		c.heard = now
	}
	work = c.receive()
	if work > 0 && c.Clock != nil {
		now = c.Clock()
	}
	switch c.awaited {
	case floorAck:
		work += c.load(now)
	case floorAnswer, floorLastAnswer:
		c.query(now)
	}
	if now-c.heard > c.cfg.ReadyNs {
		c.done()
	}
	c.port.Flush()
	return work
}

// Deadline returns when the next cycle is due even if nothing arrives.
func (c *FloorClient) Deadline() int64 {
	if c.stream.unsent > 0 {
		return 0
	}
	switch {
	case c.arrivals == nil || c.awaited != floorAck:
		return c.retryAt
	case c.submitted == c.finished:
		return c.nextDue()
	}
	return min(c.retryAt, c.nextDue())
}

// Stop ends the measurement early, and waits two seconds at most for each further answer. Call it
// on the loop.
func (c *FloorClient) Stop() {
	c.until, c.cfg.ReadyNs = min(c.until, c.heard), min(c.cfg.ReadyNs, 2e9)
	if c.account.Values() == 0 {
		c.done()
	}
}

func (c *FloorClient) receive() int {
	frames := c.port.rx[:c.port.RxBurst(c.port.rx[:])]
	for i := range frames {
		h, at := readFloorHeader(frames[i].Data), slices.Index(c.peers, frames[i].Peer)
		if at < 0 || h.run != c.port.run { // also a frame that is too short
			continue
		}
		r, payload := &c.replicas[at], frames[i].Data[floorHeaderLen:][:h.length]
		switch {
		case h.kind == floorData && c.follower != nil && h.extra > 0:
			c.follower.take(h)
		case h.kind == floorSurveyPart:
			r.takePart(h, payload)
		case h.kind != c.awaited:
		case h.kind == floorAck:
			r.acked = max(r.acked, h.offset)
		case r.answer != h.kind:
			r.takeAnswer(h, payload)
		}
	}
	c.port.Free(frames)
	if f := c.follower; f != nil {
		own := &c.replicas[len(c.peers)]
		own.acked, own.received = f.stored(), f.received
		f.store()
	}
	return len(frames)
}

// takePart keeps a part of a survey, unless an earlier part was lost.
func (r *floorProgress) takePart(h floorHeader, part []byte) {
	if h.offset == 0 || h.offset == int64(len(r.text)) {
		r.text = append(r.text[:h.offset], part...)
	}
}

// takeAnswer takes the answer to a query, which has the last part of a survey. It ignores the
// answer if another part is missing, so that the query is repeated.
func (r *floorProgress) takeAnswer(h floorHeader, part []byte) {
	var s *loopsurvey.Survey
	text := append(r.text, part...)
	r.text = nil
	if len(text) > 0 && json.Unmarshal(text, &s) != nil {
		return
	}
	r.answer = h.kind
	if h.kind == floorAnswer {
		r.before, r.cpuNs = s, h.extra
		return
	}
	r.after, r.cpuNs = s, h.extra-r.cpuNs
	r.received = h.offset
}

func (c *FloorClient) survey() *loopsurvey.Survey {
	if c.Survey == nil {
		return nil
	}
	return c.Survey()
}

// query asks the replicas until all have answered, and then begins or ends the run.
func (c *FloorClient) query(now int64) {
	silent := func(r floorProgress) bool { return r.answer != c.awaited }
	switch {
	case slices.ContainsFunc(c.replicas[:len(c.peers)], silent):
		if now < c.retryAt {
			return
		}
		c.retryAt = now + floorRetryNs
		query := floorHeader{kind: c.awaited - 1} // a query's kind is one less
		if c.port.unbatched {
			query.extra = floorUnbatched
		}
		for _, peer := range c.peers {
			c.port.send(peer, query)
		}
	case c.awaited == floorAnswer:
		c.before = c.survey()
		if c.Clock != nil { // the NIC's counters may have taken milliseconds
			now = c.Clock()
		}
		if c.arrivals != nil {
			c.arrivals.start(now)
		}
		c.awaited, c.cpuNs, c.heard = floorAck, sys.ProcessCPUNs(), now
		c.account.From, c.until = now+c.cfg.WarmupNs, now+c.cfg.WarmupNs+c.cfg.DurationNs
	default:
		c.awaited, c.cpuNs = 0, sys.ProcessCPUNs()-c.cpuNs
		c.after = c.survey()
		c.done()
	}
}

// load records the values that are done, and sends new ones.
func (c *FloorClient) load(now int64) (work int) {
	size, places, acked := int64(c.cfg.Size), int64(len(c.times)), c.sent
	for _, r := range c.replicas[1:] {
		acked = min(acked, r.acked)
	}
	for _, r := range c.replicas {
		if c.replicas[0].acked > 0 && r.acked > acked && c.majorityHas(r.acked) { // on disk
			acked = r.acked
		}
	}
	for ; (c.finished+1)*size <= acked; c.finished++ {
		c.account.Answer(c.times[c.finished%places], now, 1)
		c.heard, c.retryAt = now, now+floorRetryNs
	}
	more := c.submit(now)
	if c.finished == c.submitted {
		c.heard = now
		if !more {
			c.awaited, c.retryAt = floorLastAnswer, now
		}
		return 0
	}
	if now >= c.retryAt {
		c.stream.probe, c.retryAt = true, now+floorRetryNs
	}
	end := min(c.submitted*size, acked+c.window)
	c.stream.unsent, c.sent = c.stream.unsent+end-c.sent, end
	return c.port.push(&c.stream, end, size)
}

// submit submits values, and reports whether more will follow. If a stall covers the whole
// measurement of a closed loop, the measurement is extended until it has one value.
func (c *FloorClient) submit(now int64) (more bool) {
	if c.arrivals != nil {
		return c.submitOpen(now)
	}
	more = now < c.until || c.account.Values() == 0
	for places := int64(len(c.times)); more && c.submitted-c.finished < places; c.submitted++ {
		c.times[c.submitted%places] = now
	}
	return more
}

func (c *FloorClient) majorityHas(offset int64) bool {
	n := 0
	for _, r := range c.replicas {
		if r.acked >= offset {
			n++
		}
	}
	return 2*n > len(c.replicas)
}

// Report returns the figures, after the loop's end. names are those of the replicas, for errors.
// The CPU time is that of all processes, and includes the warm-up.
func (c *FloorClient) Report(names []string) (*Report, error) {
	cpuNs, received := c.cpuNs, c.sent
	names = append(slices.Clip(names), "this process") // for a follower on its loop
	for i, r := range c.replicas {
		switch {
		case c.awaited == floorAck && i > 0 && r.acked < c.sent:
			return nil, Failed("values do not get through %s to %s: check that both still run, "+
				"with the same list of replicas and no other client", names[0], names[i])
		case c.awaited != floorAck && r.answer < c.awaited:
			return nil, Failed("%s does not answer: run `wirepaxos bench floor replica` there",
				names[i])
		}
		cpuNs, received = cpuNs+r.cpuNs, min(received, r.received)
	}
	result := ClientResult{Size: c.cfg.Size, Clients: c.cfg.Sessions,
		Outstanding: c.cfg.Outstanding, DurationNs: c.account.DurationNs(c.until)}
	fill := c.fillOpen
	if c.arrivals == nil {
		fill = func(r *ClientResult) error { return c.account.Fill(r, len(c.times)) }
	}
	if err := fill(&result); err != nil {
		return nil, err
	}
	m, err := Merge([]ClientResult{result})
	if err != nil {
		return nil, err
	}
	info := c.port.Info()
	r := &Report{Transport: info.Transport, Mode: info.Mode, Link: info.Link, Equal: true,
		Acceptors: len(c.replicas), WireHops: 3}
	if len(c.peers) == 1 { // the only follower is on the client's loop
		r.WireHops--
	}
	if c.port.unbatched {
		r.Batch = string(cluster.BatchOff)
	}
	r.TakeClients(&m)
	var nodes []Node
	for i, p := range c.replicas[:len(c.peers)] {
		name, _, _ := strings.Cut(names[i], " (") // without its address
		nodes = append(nodes, NewNode(name, p.before, p.after, uint64(c.finished)))
	}
	r.TakeNodes(append(nodes, NewNode("client", c.before, c.after, uint64(c.finished))))
	costs := r.counted()
	costs.Values, costs.CPUS = uint64(c.finished), float64(cpuNs)/1e9
	costs.Frames, costs.Syscalls, costs.Drops = -1, -1, -1
	r.Costs = &costs
	lost := 1 - float64(received)/float64(c.sent)
	if lost > maxFloorLoss {
		r.Problems = []string{fmt.Sprintf("%.1f %% of the bytes were lost: lower --outstanding, "+
			"or --mtu to that of the path", 100*lost)}
	}
	return r, nil
}

// FloorText returns the report of a FloorClient for people.
func (r *Report) FloorText() string {
	var b strings.Builder
	list(&b, "the floor over "+r.Transport, named("mode", r.Mode), count(r.Acceptors, "replica"),
		named("batch", r.Batch),
		fmt.Sprintf("%d outstanding, %d-byte values", r.Clients*r.Outstanding, r.ValueSize))
	r.throughput(&b)
	fmt.Fprintf(&b, "CPU time   %14s   µs a value, of all processes\n\n",
		fine(r.Costs.PerMillion(r.Costs.CPUS)))
	r.latencies(&b)
	plot(&b, "measured", r.measured, plotRows)
	r.nodesText(&b)
	return b.String()
}

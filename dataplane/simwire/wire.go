package simwire

// lost replaces a frame's arrival time at the switch if the uplink dropped it.
const lost = -1

// sendToAll sends a copy of a frame to each member of a multicast address. The switch makes the
// copies.
func (n *Net) sendToAll(i uint32, members []Address, at int64) {
	last := len(members) - 1
	for _, to := range members[:last] {
		k := n.duplicate(i)
		n.cells.all[k].to = to
		n.send(k, at)
	}
	n.cells.all[i].to = members[last]
	n.send(i, at)
}

// duplicate copies a frame into another buffer.
func (n *Net) duplicate(i uint32) uint32 {
	k := n.cells.take(onWire, nil) // before taking pointers: the table may move
	c, d := &n.cells.all[i], &n.cells.all[k]
	d.from, d.to, d.length = c.from, c.to, c.length
	copy(d.data, c.data[:c.length])
	return k
}

// send decides the fate of a frame, and puts it on the wire once, twice or not at all. The frame
// is at the switch at the given time.
func (n *Net) send(i uint32, at int64) {
	c := &n.cells.all[i]
	c.port, c.state = nil, onWire
	n.record(Sent, c)
	l := n.nodes[c.from].links[c.to] // made by Open
	x := l.next()
	switch {
	case l.cut:
		n.record(CutOff, c)
		n.cells.give(i)
		return
	case at == lost, x.happens(askDrop, l.faults.DropPPM),
		l.faults.Longest > 0 && c.length > l.faults.Longest:
		n.record(Dropped, c)
		n.cells.give(i)
		return
	}
	twice := x.happens(askDuplicate, l.faults.DuplicatePPM)
	second := i
	if twice {
		second = n.duplicate(i)
		n.record(Duplicated, &n.cells.all[second])
	}
	n.putOnWire(i, l, x, at)
	if twice {
		n.putOnWire(second, l, fate(x.random(askCopy)), at)
	}
}

// Forge sends a frame with a spoofed source address, as any host on a segment can. No faults apply,
// and it arrives with the next AdvanceTo. data is at most Config.MTU bytes.
func (n *Net) Forge(from, to Address, data []byte) {
	i := n.cells.take(onWire, nil)
	c := &n.cells.all[i]
	c.from, c.to, c.forged, c.inbound = from, to, true, true
	c.length = copy(c.data, data)
	n.record(Forged, c)
	n.flights.Add(n.now, i)
}

func (n *Net) putOnWire(i uint32, l *link, x fate, at int64) {
	c := &n.cells.all[i]
	if n.flights.Len() == n.config.Wire {
		n.record(WireFull, c)
		n.cells.give(i)
		return
	}
	if x.happens(askCorrupt, l.faults.CorruptPPM) {
		c.length = len(corrupt(c.data[:c.length], x))
		n.record(Corrupted, c)
	}
	c.inbound = false
	n.flights.Add(at+l.faults.delayNs(x), i)
}

// Now returns the network's time in nanoseconds.
func (n *Net) Now() int64 { return n.now }

// Next returns the time of the next arrival, at a port or at its downlink. ok is false while no
// frame is in flight.
func (n *Net) Next() (t int64, ok bool) { return n.flights.Next() }

// AdvanceTo moves the clock to t, never backwards, and puts all frames that arrive by t into the
// receive queues. It returns the addresses that received something, each once, in the order of
// arrival. The list is valid until the next call.
func (n *Net) AdvanceTo(t int64) []Address {
	n.arrived = n.arrived[:0]
	n.advances++
	for at, ok := n.Next(); ok && at <= t; at, ok = n.Next() {
		n.now = max(n.now, at)
		n.deliver(n.flights.Take())
	}
	n.now = max(n.now, t)
	return n.arrived
}

func (n *Net) deliver(i uint32) {
	c := &n.cells.all[i]
	to := n.nodes[c.to]
	at, ok := n.now, true
	if !c.inbound {
		c.inbound = true
		at, ok = to.down.carry(n.now, c.length)
	}
	switch {
	case !ok:
		n.record(Dropped, c)
		n.cells.give(i)
		return
	case at > n.now:
		n.flights.Add(at, i)
		return
	case to.port == nil:
		n.record(NoPort, c)
		n.cells.give(i)
		return
	case to.port.queue.full():
		to.port.counters.RxDropped++
		n.record(QueueFull, c)
		n.cells.give(i)
		return
	}
	c.port, c.state = to.port, queued
	to.port.queue.push(i)
	n.record(Delivered, c)
	if to.woken != n.advances {
		to.woken = n.advances
		n.arrived = append(n.arrived, c.to)
	}
}

//go:build system || long

package afxdp

import (
	"fmt"
	"testing"

	"wirepaxos/internal/vethtest"
)

// attached returns the id of the XDP program on an interface, or 0.
func attached(t testing.TB, name string) uint32 {
	t.Helper()
	n := nic{name: name, index: byName(t, name).Attrs().Index}
	id, _, err := n.attachedProgram()
	must(t, err)
	return id
}

func onQueue(c Config, queue int) Config {
	c.Queue = queue
	return c
}

// Two processes share one program. It stays when the one that attached it is killed, and is
// detached when both are.
func TestProcessesShareAnInterface(t *testing.T) {
	newNet(t, 2)
	ca, cb := ends(LinkEthernet)
	b0, b1 := openPort(t, onQueue(cb, 0)), openPort(t, onQueue(cb, 1))

	first := start(t, child{Config: ca})
	if got := first.says(t); got != "open copy" {
		t.Fatal(got)
	}
	second := start(t, child{Config: onQueue(ca, 1)})
	if got := second.says(t); got != "open copy" {
		t.Fatal(got)
	}
	id := attached(t, nameA)
	expectEcho(t, b0)
	expectEcho(t, b1)

	first.Kill()
	expectEcho(t, b1)
	if got := attached(t, nameA); got != id {
		t.Fatalf("program %d is attached, was %d", got, id)
	}
	first = start(t, child{Config: ca}) // comes back to its queue
	if got := first.says(t); got != "open copy" {
		t.Fatal(got)
	}
	expectEcho(t, b0)
	if got := attached(t, nameA); got != id {
		t.Fatalf("program %d is attached, was %d", got, id)
	}
	second.stop(t)
	expectEcho(t, b0)
	first.Kill()
	eventually(t, "detaching", func() bool { return attached(t, nameA) == 0 })
}

// expectEcho sends frames through p, whose only peer echoes them.
func expectEcho(t *testing.T, p *Port) {
	t.Helper()
	exchange(t, p, p)
	exchange(t, p, p)
}

// Processes that start at the same moment agree on one program. One that starts while the last one
// ends attaches its own.
func TestProcessesRace(t *testing.T) {
	const processes, rounds = 4, 5
	newNet(t, processes)
	ca, _ := ends(LinkEthernet)
	// The queues of the last round become free a moment after their processes end.
	ca.BusyRetry = waitTimeout
	for range rounds {
		var all []*running
		for q := range processes {
			all = append(all, start(t, child{Config: onQueue(ca, q)}))
		}
		for q, r := range all {
			if got := r.says(t); got != "open copy" {
				t.Fatalf("queue %d: %s", q, got)
			}
		}
		if attached(t, nameA) == 0 {
			t.Fatal("no program is attached")
		}
		for _, r := range all[1:] {
			r.Kill()
		}
		must(t, all[0].Cmd.Process.Kill()) // and at once the next round
	}
	eventually(t, "detaching", func() bool { return attached(t, nameA) == 0 })
}

// Ports with different links share an interface: each queue has its own key.
func TestLinksShareAnInterface(t *testing.T) {
	newNet(t, 2)
	rawA, rawB := ends(LinkEthernet)
	udpA, udpB := ends(LinkUDP4)
	a0, b0 := openPort(t, rawA), openPort(t, rawB)
	a1, b1 := openPort(t, onQueue(udpA, 1)), openPort(t, onQueue(udpB, 1))
	exchange(t, a0, b0)
	exchange(t, a1, b1)
	// A frame of one link on the queue of the other goes to the kernel and is counted.
	stray := openSender(t, rawB, b1)
	before := a1.Counters().Unsteered
	stray(t)
	eventually(t, "the count of unsteered packets", func() bool {
		refresh(t, a1)
		return a1.Counters().Unsteered == before+1
	})
	if c := a1.Counters(); c.RxMalformed != 0 || c.RxStrangers != 0 {
		t.Fatalf("the frame reached the other socket: %+v", c)
	}
}

// openSender returns a function that sends a packet of c's link through p, which has another.
func openSender(t *testing.T, c Config, p *Port) func(t *testing.T) {
	t.Helper()
	return func(t *testing.T) {
		n, err := lookNIC(c.Interface, 0)
		if err != nil {
			t.Fatal(err)
		}
		other := &Port{}
		full, wrong := c.withDefaults()
		must(t, wrong)
		if err := other.address(n, &full); err != nil {
			t.Fatal(err)
		}
		cell := p.cells.pop(p.cells.toSend(), sending)
		p.cells.outgoing++
		at := int(cell)<<p.cells.shift + payloadAt
		other.templates[0].Put(p.umem[at:], 64)
		p.tx.put(uint64(at), other.headerLen+64)
		p.txPending = true
		p.Flush()
	}
}

// Open names another program and leaves it attached.
func TestForeignProgramStays(t *testing.T) {
	newNet(t, 1)
	l := vethtest.AttachProgram(t, nameA, 0)
	defer l.Close()
	id := attached(t, nameA)

	ca, _ := ends(LinkEthernet)
	_, err := Open(ca)
	if kind(t, err) != ErrForeign {
		t.Fatal(err)
	}
	t.Log(err)
	if got := attached(t, nameA); got != id {
		t.Fatalf("program %d is attached, was %d", got, id)
	}
	if want := fmt.Sprintf("%q", "somebody_else"); !contains(err.Error(), want) {
		t.Fatalf("%v does not name the program", err)
	}
}

//go:build system || long

package afxdp

import (
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"wirepaxos/dataplane"
	"wirepaxos/internal/alloctest"
	"wirepaxos/internal/vethtest"
)

// A port leaves nothing behind if it is closed at any point of its interface's absence.
func TestClosedWhileGone(t *testing.T) {
	newNet(t, 1)
	ca, cb := ends(LinkEthernet)
	ca.Listen = []net.HardwareAddr{multicastMAC}
	// The first use opens files that stay open.
	warm, err := Open(ca)
	must(t, err)
	unplug(t)
	eventually(t, "parked rings",
		func() bool { breathe(warm); return warm.steering == nil })
	must(t, warm.Close())
	before := leftovers(t)
	settled := func(p *Port, state string) func() bool {
		return func() bool { return p.Health().State == state }
	}
	for name, close := range map[string]func(p *Port){
		"before the loop knew": func(p *Port) {
			eventually(t, "noticing", settled(p, LinkGone))
		},
		"while it was away": func(p *Port) {
			eventually(t, "parked rings",
				func() bool { breathe(p); return p.steering == nil })
		},
		"before the loop took what was opened anew": func(p *Port) {
			eventually(t, "parked rings",
				func() bool { breathe(p); return p.steering == nil })
			plug(t, 1, macA[:])
			eventually(t, "an offer", func() bool { return p.handover.pending.Load() != nil })
			unplug(t)
		},
		"at once": func(*Port) {},
	} {
		t.Run(name, func(t *testing.T) {
			plug(t, 1, macA[:])
			p, err := Open(ca)
			must(t, err)
			unplug(t)
			close(p)
			must(t, p.Close())
			expectNothingLeft(t, before)
		})
	}
	plug(t, 1, macA[:])
	exchange(t, openPort(t, ca), openPort(t, cb))
}

// An interface that comes back changed is reported with what to do, and used once that is done.
func TestComesBackOtherwise(t *testing.T) {
	a, _, told := openTold(t, 2)
	gone := func() {
		t.Helper()
		unplug(t)
		told.expect(t, a, "the interface is gone")
	}
	back := func(times uint64) {
		t.Helper()
		reopened(t, a, times)
		told.expect(t, a, "the queue is bound again")
		expectTrouble(t, a, "")
	}
	refused := func(words string) {
		t.Helper()
		told.expect(t, a, words)
		eventually(t, "trouble",
			func() bool { all := a.Trouble(); return len(all) == 2 && contains(all[1], words) })
	}
	gone()
	plug(t, 2, macB[:])
	refused(
		"it has the address 02:00:00:00:00:0b, and the peers know it by 02:00:00:00:00:0a): run `ip link set dev wpa address 02:00:00:00:00:0a`")
	must(t, netlink.LinkSetHardwareAddr(byName(t, nameA), macA[:]))
	back(1)

	gone()
	plug(t, 2, macA[:])
	// The port may have been opened just before.
	must(t, netlink.LinkSetDown(byName(t, nameA)))
	eventually(t, "down", func() bool {
		breathe(a)
		return len(a.Trouble()) > 0 && contains(a.Trouble()[len(a.Trouble())-1], "wpa up")
	})
	must(t, netlink.LinkSetUp(byName(t, nameA)))
	reopened(t, a, 2)
	eventually(t, "being told", func() bool {
		// of the interface, or, where it was opened before it went down, of the link
		all := strings.Split(told.String(), "\n")
		return strings.Contains(all[len(all)-1], " is back after ")
	})
	told.forget()

	gone()
	must(t, vethtest.Add(2, macA[:]))
	other := vethtest.AttachProgram(t, nameA, 0) // before the interface is up
	vethtest.SetUp(t)
	refused(`another XDP program is attached: program "somebody_else"`)
	must(t, other.Close())
	back(3)
}

func (l *lines) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = nil
}

// If the interface comes back without the port's queue, the port waits for one that has it.
func TestComesBackWithFewerQueues(t *testing.T) {
	newNet(t, 2)
	ca, _ := ends(LinkEthernet)
	told := &lines{}
	ca.Tell, ca.Queue = told.tell, 1
	a := openPort(t, ca)
	unplug(t)
	plug(t, 1, macA[:])
	told.expect(t, a, "the interface is gone", "queue does not exist: wpa has queues 0 to 0")
	unplug(t)
	plug(t, 2, macA[:])
	reopened(t, a, 1)
}

// If somebody detaches our program, the port notices it without being asked, and attaches it again,
// unless there is another program.
func TestProgramTakenOff(t *testing.T) {
	newNet(t, 2)
	ca, cb := ends(LinkEthernet)
	told := &lines{}
	ca.Tell = told.tell
	a, other := openPort(t, ca), openPort(t, onQueue(ca, 1))
	b := openPort(t, cb)
	id := attached(t, nameA)
	if allocs := alloctest.PerRun(10, a.watch.checkAttached); allocs != 0 {
		t.Errorf("a check of the program takes %v allocations", allocs)
	}
	must(t, TakeOff(a.nic.index, id))
	lastUnknown := vethtest.AttachProgram(t, nameA, 0)
	eventually(t, "the trouble of both", func() bool {
		breathe(a)
		breathe(other)
		// that it is off, and whose is there
		return len(a.Trouble()) == 2 && len(other.Trouble()) == 2
	})
	var all []string
	eventually(t, "a line of both kinds from each", func() bool {
		told.mu.Lock()
		defer told.mu.Unlock()
		all = append([]string(nil), told.all...)
		return len(all) == 4
	})
	for _, words := range []string{"our XDP program was taken off", `program "somebody_else"`} {
		if n := strings.Count(strings.Join(all, "\n"), words); n != 2 {
			t.Errorf("%q is told %d times in %q", words, n, all)
		}
	}
	told.forget()
	must(t, lastUnknown.Close())
	for _, p := range []*Port{a, other} {
		eventually(t, "the return of the program",
			func() bool { breathe(a); breathe(other); return p.Health().Reopened == 1 })
		refresh(t, p)
		expectTrouble(t, p, "")
	}
	if now := attached(t, nameA); now == 0 || now == id {
		t.Errorf("program %d is attached, was %d", now, id)
	}
	drain(t, a, b)
	exchange(t, a, b)
	expectCells(t, a)
	eventually(t, "being told by both", func() bool {
		return strings.Count(told.String(), "our XDP program is on the interface again after ") == 2
	})
}

// A device that is moved to another namespace is gone until it comes back.
func TestMovedAway(t *testing.T) {
	a, b, told := openTold(t, 1)
	here, err := netns.Get()
	must(t, err)
	defer here.Close()
	elsewhere, err := netns.New() // the thread is there now
	must(t, err)
	defer elsewhere.Close()
	must(t, netns.Set(here))
	l := byName(t, nameA)
	must(t, netlink.LinkSetNsFd(l, int(elsewhere)))
	told.expect(t, a, "the interface is gone")
	must(t, netns.Set(elsewhere))
	must(t, netlink.LinkSetNsFd(byName(t, nameA), int(here)))
	must(t, netns.Set(here))
	must(t, netlink.LinkSetUp(byName(t, nameA)))
	reopened(t, a, 1)
	drain(t, a, b)
	exchange(t, a, b)
	if now := byName(t, nameA).Attrs().Index; now != l.Attrs().Index {
		t.Logf("its index is %d now, and was %d", now, l.Attrs().Index)
	}
}

// Two processes on one interface both come back to it and share one program again.
func TestSharersComeBack(t *testing.T) {
	newNet(t, 2)
	ca, cb := ends(LinkEthernet)
	b0, b1 := openPort(t, cb), openPort(t, onQueue(cb, 1))
	first, second := start(t, child{Config: ca}), start(t, child{Config: onQueue(ca, 1)})
	for _, c := range []*running{first, second} {
		if got := c.says(t); got != "open copy" {
			t.Fatal(got)
		}
	}
	for round := range uint64(2) {
		expectEcho(t, b0)
		expectEcho(t, b1)
		unplug(t)
		plug(t, 2, macA[:])
		reopened(t, b0, round+1)
		reopened(t, b1, round+1)
		echoes(t, b0)
		echoes(t, b1)
	}
	first.Kill()
	echoes(t, b1)
	second.Kill()
	eventually(t, "detaching", func() bool { return attached(t, nameA) == 0 })
}

// echoes waits until the peer of p answers. The peer may still be opening its port.
func echoes(t testing.TB, p *Port) {
	t.Helper()
	var frames [32]dataplane.Frame
	eventually(t, "an echo", func() bool {
		sendSome(p, 1, 100)
		n := p.RxBurst(frames[:])
		p.Free(frames[:n])
		return n > 0
	})
	drain(t, p, p)
}

// echoTask echoes frames, or sends them and counts the answers.
type echoTask struct {
	p       *Port
	asks    bool
	answers atomic.Uint64
	rx, tx  [32]dataplane.Frame
}

func (e *echoTask) Cycle(int64) int {
	n := e.p.RxBurst(e.rx[:])
	want := n
	if e.asks {
		e.answers.Add(uint64(n))
		want = 4
	}
	k := e.p.Alloc(e.tx[:want])
	for i := range k {
		e.tx[i].Data, e.tx[i].Peer = e.tx[i].Data[:100], 0
	}
	e.p.Free(e.tx[e.p.TxBurst(e.tx[:k]):k])
	e.p.Free(e.rx[:n])
	e.p.Flush()
	return n
}

func (e *echoTask) Deadline() int64 { return dataplane.Now() + 1e6 }

// Loops with any idle strategy survive the absence of their interface.
func TestUnpluggedUnderLoad(t *testing.T) {
	for _, idle := range []dataplane.IdleKind{dataplane.IdleYield, dataplane.IdleBlock} {
		t.Run(idle.String(), func(t *testing.T) {
			a, b, told := openTold(t, 1)
			asks, answers := &echoTask{p: a, asks: true}, &echoTask{p: b}
			stop := runLoops(t, idle, asks, answers)
			goesOn := func() {
				t.Helper()
				from := asks.answers.Load()
				eventually(t, "answers", func() bool { return asks.answers.Load() > from+1000 })
			}
			goesOn()
			for round := range uint64(3) {
				unplug(t)
				eventually(t, "noticing", func() bool { return a.Health().State == LinkGone })
				time.Sleep(20 * time.Millisecond)
				plug(t, 1, macA[:])
				eventually(t, "coming back",
					func() bool {
						return a.Health().Reopened == round+1 &&
							b.Health().Reopened == round+1
					})
				goesOn()
				must(t, netlink.LinkSetDown(byName(t, nameA)))
				must(t, netlink.LinkSetUp(byName(t, nameA)))
				goesOn()
			}
			stop()
			t.Log(told)
			drain(t, a, b)
			for _, p := range []*Port{a, b} {
				expectCells(t, p)
				if p.cells.incoming != p.cells.filled || p.cells.outgoing != 0 {
					t.Errorf("cells are missing: %d of %d incoming in the kernel, %d outgoing",
						p.cells.filled, p.cells.incoming, p.cells.outgoing)
				}
			}
		})
	}
}

// runLoops runs a loop for each task until stop.
func runLoops(t *testing.T, idle dataplane.IdleKind, tasks ...*echoTask) (stop func()) {
	t.Helper()
	var loops []*dataplane.Loop
	ended := make(chan error, len(tasks))
	for _, task := range tasks {
		l, err := dataplane.NewLoop(dataplane.LoopConfig{Name: "echo", Core: dataplane.NoCore,
			Idle: idle, Ports: []dataplane.Port{task.p}}, task)
		must(t, err)
		loops = append(loops, l)
		go func() { ended <- l.Run() }()
	}
	var once bool
	stop = func() {
		if once {
			return
		}
		once = true
		for _, l := range loops {
			l.Stop()
		}
		for range loops {
			must(t, <-ended)
		}
	}
	t.Cleanup(stop)
	return stop
}

func TestCancelEndsTheWaitForALink(t *testing.T) {
	newNet(t, 1)
	must(t, netlink.LinkSetDown(byName(t, nameB)))
	eventually(t, "no carrier", func() bool { return !hasCarrier(byName(t, nameA)) })
	ended := make(chan struct{})
	close(ended)
	report := func(line string) { t.Fatalf("it waits: %s", line) }
	if WaitForLink(byName(t, nameA).Attrs().Index, 24*time.Hour, ended, report) {
		t.Error("the link counts as back")
	}
}

// Open waits for a link that the driver resets meanwhile, but not for one that was down before.
func TestOpeningResetsTheLink(t *testing.T) {
	newNet(t, 1)
	ca, cb := ends(LinkEthernet)
	told := &lines{}
	ca.Tell = told.tell
	a := openResetting(t, ca)
	told.expect(t, a, "the driver reset the link, which is back after")
	exchange(t, a, openPort(t, cb))
	must(t, a.Close())

	ca.LinkWait = 50 * time.Millisecond
	a = openResetting(t, ca)
	told.expect(t, a, "which is not back after", "the link is down", "the link is back")
	must(t, a.Close())

	ca.LinkWait = 2 * waitTimeout // it does not wait for a link that had not been there
	must(t, netlink.LinkSetDown(byName(t, nameB)))
	eventually(t, "no carrier", func() bool { return !hasCarrier(byName(t, nameA)) })
	start := time.Now()
	a, err := Open(ca)
	must(t, err)
	if took := time.Since(start); took > waitTimeout {
		t.Errorf("it waited for %v", took)
	}
	told.expect(t, a, "the link is down")
	must(t, a.Close())
}

// openResetting opens a port on an interface whose link is reset when the program is attached. It
// simulates that driver by setting the other end down, and holds the queue until then, so that Open
// cannot be faster. The link is back once Open says that it waits or gives up: before the watcher
// first reads its state.
func openResetting(t *testing.T, c Config) *Port {
	t.Helper()
	full, err := c.withDefaults()
	must(t, err)
	n, refused := lookNIC(c.Interface, c.Queue)
	if refused != nil {
		t.Fatal(refused)
	}
	offsets, refused := probeAFXDP()
	if refused != nil {
		t.Fatal(refused)
	}
	full.offsets = offsets
	holder, refused := openSocket(n, &full, 0)
	if refused != nil {
		t.Fatal(refused)
	}
	here, err := netns.Get()
	must(t, err)
	done, back, tell := make(chan error, 1), make(chan struct{}), c.Tell
	comeBack := sync.OnceValue(func() error { close(back); return <-done })
	c.Tell = func(line string) {
		_ = comeBack() // checked below
		if !strings.Contains(line, "waiting for it") {
			tell(line)
		}
	}
	go func() {
		runtime.LockOSThread() // and it ends with the goroutine
		defer here.Close()
		done <- resetLink(here, n, holder, func() { <-back })
	}()
	p, err := Open(c)
	if reset := comeBack(); err != nil || reset != nil {
		t.Fatal(err, reset)
	}
	return p
}

// resetLink waits for the program, sets the other end down and frees the queue. It sets the other
// end up when wait returns.
func resetLink(here netns.NsHandle, n *nic, holder *socket, wait func()) error {
	if err := netns.Set(here); err != nil {
		return err
	}
	other, err := netlink.LinkByName(nameB)
	if err != nil {
		return err
	}
	for start := time.Now(); ; time.Sleep(time.Millisecond) {
		if id, _, err := n.attachedProgram(); err != nil || id != 0 {
			break
		} else if time.Since(start) > waitTimeout {
			return os.ErrDeadlineExceeded
		}
	}
	if err := netlink.LinkSetDown(other); err != nil {
		return err
	}
	if err := holder.close(); err != nil {
		return err
	}
	wait()
	return netlink.LinkSetUp(other)
}

//go:build system || long

package afxdp

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/quirk"
)

// These tests follow each number that an error or a note advises.

// advised returns the number after some words of a text, or 0 if the text does not have them.
func advised(text, words string) int {
	found := regexp.MustCompile(regexp.QuoteMeta(words) + ` (\d+)`).FindStringSubmatch(text)
	if found == nil {
		return 0
	}
	n, _ := strconv.Atoi(found[1])
	return n
}

// zeroCopyCase is a NIC and what a port asks of it.
type zeroCopyCase struct{ mtu, step, segments, cell, frames int }

// try decides as open does. It returns the port's refusal, or else whether the kernel and the NIC
// would take the socket (xp_assign_dev in net/xdp/xsk_buff_pool.c).
func (z zeroCopyCase) try() (refusal *Error, works bool) {
	n := virtio(func(n *nic) { n.rxStep, n.segments = z.step, z.segments })
	n.mtu = z.mtu
	c := &Config{Mode: ModeZeroCopy, CellSize: z.cell, MTU: z.frames}
	c.fitMTU(n.mtu)
	c.CellSize = c.cellOn(n)
	n.long = c.long
	if _, _, refusal = bindFlags(c, &steering{native: true}, n); refusal != nil {
		return refusal, false
	}
	buffer, buffers := c.CellSize-256, 1
	if c.long {
		buffer, buffers = (buffer-320)/128*128, z.segments
	}
	kernelTakes := z.mtu+26 <= buffer*buffers && (!c.long || buffers > 1)
	nicTakes := z.mtu+18 <= buffer/z.step*z.step*buffers
	return nil, kernelTakes && nicTakes
}

func TestAdvisedMTUAndChunkHaveZeroCopy(t *testing.T) {
	defer func(real func() error) { probeSeveral = real }(probeSeveral)
	probeSeveral = func() error { return nil }
	var cases []zeroCopyCase
	for _, mtu := range []int{1500, 1766, 1767, 2000, 3100, 3777, 3814, 3815, jumbo, 11000, 16000} {
		for _, frames := range []int{0, 3000, jumbo} {
			for _, segments := range []int{1, 2, 3, 8} {
				cases = append(cases, zeroCopyCase{mtu, 1, segments, SmallCell, frames},
					zeroCopyCase{mtu, 1, segments, LargeCell, frames},
					zeroCopyCase{mtu, 1024, segments, SmallCell, frames})
			}
		}
	}
	for _, z := range cases {
		refusal, works := z.try()
		if refusal == nil {
			if !works {
				t.Errorf("%+v: the port asks for what the kernel or the NIC refuses", z)
			}
			continue
		}
		lower, larger := z, z
		lower.mtu = advised(refusal.Advice, "eth1 mtu")
		larger.cell = advised(refusal.Advice, "chunk =")
		if _, works := lower.try(); !works || lower.mtu < standardMTU {
			t.Errorf("%+v: the MTU does not help: %v", z, refusal)
		}
		if larger.cell == 0 {
			continue
		}
		if _, works := larger.try(); !works {
			t.Errorf("%+v: the chunk does not help: %v", z, refusal)
		}
	}
}

func TestAdvisedMTUOfAnOpenPortEndsTheWarning(t *testing.T) {
	a, _, told := openTold(t, 1)
	must(t, netlink.LinkSetMTU(byName(t, nameA), 1000))
	told.expect(t, a, "the interface's MTU is 1000")
	must(t, netlink.LinkSetMTU(byName(t, nameA), advised(a.Trouble()[0], nameA+" mtu")))
	told.expect(t, a, "all frames fit")
}

func TestAdvisedRingsSuit(t *testing.T) {
	for _, long := range []bool{false, true} {
		c, err := Config{Interface: "eth1", long: long}.withDefaults()
		must(t, err)
		n := &nic{name: "eth1", rings: nicRings{rx: 8160, tx: 8160}}
		note := c.explainSizes(n)
		larger := c
		larger.Cells = advised(note, "a UMEM of") << 20 / c.CellSize
		if c.sizesFor(n.rings, true)[0].Cells != larger.Cells {
			t.Errorf("Open does not ask for the memory of %q", note)
		}
		n.rings = nicRings{rx: advised(note, "--rx-ring"), tx: advised(note, "--tx-ring")}
		if again := c.explainSizes(n); again != "" || min(n.rings.rx, n.rings.tx) < 512 {
			t.Errorf("after %q: %q", note, again)
		}
	}
}

func TestAdvisedLockedMemorySuffices(t *testing.T) {
	if OlderThan(kernelRelease(), "5.11") {
		t.Skip("needs a kernel that does not count BPF maps as locked memory (5.11)")
	}
	newNet(t, 1)
	ca, _ := ends(LinkEthernet)
	ca.Mode, ca.Hugepages = ModeAuto, HugepagesOff
	const user = 64164 // the limit counts all processes of a user
	ca.Pins = filepath.Dir(newPinFolder(t))
	must(t, Pin(nameA, PinFolder(ca.Pins, byName(t, nameA).Attrs().Index), user))
	c := child{Config: ca, User: user, LockedKiB: 64}
	refusal := start(t, c).says(t)
	c.LockedKiB = uint64(advised(refusal, "ulimit -l"))
	if got := start(t, c).says(t); c.LockedKiB == 0 || got != "open copy" {
		t.Errorf("after %q: %s", refusal, got)
	}
}

// The pool is a model, since other tests may take pages from the real one at any time.
func TestAdvisedHugepagesSuffice(t *testing.T) {
	defer func(home string) { hugepagesDir = home }(hugepagesDir)
	hugepagesDir = t.TempDir()
	const used, promised = 5, 2
	reserve := func(total int) {
		for name, n := range map[string]int{"nr": total, "free": total - used, "resv": promised} {
			path := filepath.Join(hugepagesDir, name+"_hugepages")
			must(t, os.WriteFile(path, []byte(strconv.Itoa(n)), 0o600))
		}
	}
	reserve(8)
	c := &Config{Cells: DefaultCells, CellSize: LargeCell}
	reserve(advised(explainHugepages(unix.ENOMEM, c).Advice, "echo"))
	if _, free, _ := reservedHugepages(hugepagesDir); free*HugepageSize != c.umemBytes() {
		t.Errorf("%d hugepages are free then", free)
	}
}

// idpf binds a zero-copy socket to a queue that has no TX queue for XDP, and then sends nothing.
func TestAdvisedQueuesHaveZeroCopy(t *testing.T) {
	n := virtio(func(n *nic) { n.driver, n.queue = "idpf", 3 })
	n.channels = quirk.Queues{Used: 13, All: 32, UsedTx: 13, AllTx: 16}
	decide := func(mode string) (uint16, string, *Error) {
		return bindFlags(&Config{Mode: mode, CellSize: SmallCell}, &steering{native: true}, n)
	}
	flags, note, _ := decide(ModeAuto)
	if flags != unix.XDP_COPY || !contains(note, "needs 4 free TX queues") {
		t.Errorf("flags %#x, note %q", flags, note)
	}
	_, _, refusal := decide(ModeZeroCopy)
	expectRefusal(t, "queue 3", refusal, []string{"uses 13 of 16", "--queues"})
	n.channels.Used = advised(note, "--queues")
	n.channels.UsedTx = n.channels.Used
	n.queue = advised(note, "a queue below") - 1
	if flags, note, refusal = decide(ModeAuto); flags != 0 || note != "" || refusal != nil {
		t.Errorf("%+v: flags %#x, note %q, %v", n.channels, flags, note, refusal)
	}
}

// idpf refuses native programs while it uses all its TX queues.
func TestIDPFWithoutAFreeQueue(t *testing.T) {
	newNet(t, 4)
	pretend(t, "idpf")
	pretendFeatures(t, netdev.Basic|netdev.Redirect|netdev.XSKZeroCopy)
	refuseNative(t)
	ca, _ := ends(LinkEthernet)
	i := openPort(t, ca).Info()
	if i.Mode != "generic" || !contains(i.Note, "needs a free TX queue for native XDP, and uses 4 "+
		"of 4: run `wirepaxos nic tune wpa --queues 2`") {
		t.Errorf("%+v", i)
	}
}

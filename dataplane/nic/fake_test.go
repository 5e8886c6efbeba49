//go:build system || long

package nic

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/safchain/ethtool"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/netdev"
)

// fake is a driver with the settings that a test gives it. It lists the changes that it is asked
// for, refused ones included, by the kinds of setting that advice knows.
type fake struct {
	driver   string            // its name
	channels *ethtool.Channels // nil, here and below: the driver does not have it
	ring     *ethtool.Ring
	coalesce *ethtool.Coalesce
	features map[string]ethtool.FeatureState
	files    map[string]string
	napis    map[string][]int // the files' values by queue
	down     bool             // the kernel reports no queues
	facts    netdev.Polling   // without the number of queues
	bound    []Holder
	irqs     map[int]string
	managed  []int // interrupts that only the kernel may move
	host     fstest.MapFS
	node     int // NUMA node
	table    []uint32
	rules    map[uint32]rxnfc // by place
	size     uint32           // of the table of rules
	chooses  bool             // the driver chooses places, and refuses a given one

	lowers map[string]*fake // the interfaces below it

	program      bool // it has an XDP program
	otherSockets bool // the network namespace has them
	tableIsUsers bool // IFF_RXFH_CONFIGURED
	symmetric    bool // its RSS hash

	// The quirks of real drivers (drivers_test.go).
	needsKey  bool   // it gives its RSS table only with the hash key
	maxRSS    uint32 // queues that the table can name; 0: all
	reset     func() // what it does for an XDP program, and without it again
	coalesces func(old ethtool.Coalesce, c *ethtool.Coalesce) (takes bool)

	refuse  error            // every change
	refuses map[string]error // changes of one kind

	did []string
}

// change notes a change and returns the error that refuses it, if any.
func (f *fake) change(kind string, exists bool) error {
	if !exists {
		return unix.EOPNOTSUPP
	}
	f.did = append(f.did, kind)
	kind, _, _ = strings.Cut(kind, " ")
	return errors.Join(f.refuse, f.refuses[kind])
}

func get[T any](value *T) (T, error) {
	if value == nil {
		return *new(T), unix.EOPNOTSUPP
	}
	return *value, nil
}

func (f *fake) name() string { return "eth7" }

func (f *fake) numaNode() int { return f.node }
func (f *fake) root() fs.FS   { return f.host }

func (f *fake) DriverName(string) (string, error) { return f.driver, nil }

func (f *fake) GetChannels(string) (ethtool.Channels, error) { return get(f.channels) }
func (f *fake) GetRing(string) (ethtool.Ring, error)         { return get(f.ring) }
func (f *fake) GetCoalesce(string) (ethtool.Coalesce, error) { return get(f.coalesce) }

func (f *fake) SetChannels(_ string, c ethtool.Channels) (ethtool.Channels, error) {
	if err := f.change("queues", f.channels != nil); err != nil {
		return c, err
	}
	if f.tableIsUsers && slices.Max(f.table) >= c.RxCount+c.CombinedCount {
		return c, unix.EINVAL // ethtool_set_channels in net/ethtool/ioctl.c
	}
	*f.channels = c
	if !f.tableIsUsers {
		f.resetTable()
	}
	return c, nil
}

func (f *fake) SetRing(_ string, r ethtool.Ring) (ethtool.Ring, error) {
	err := f.change("ring", f.ring != nil)
	if err == nil {
		*f.ring = r
	}
	return r, err
}

func (f *fake) SetCoalesce(_ string, c ethtool.Coalesce) (ethtool.Coalesce, error) {
	err := f.change("coalesce", f.coalesce != nil)
	if err == nil && f.coalesces != nil && !f.coalesces(*f.coalesce, &c) {
		err = unix.EINVAL
	}
	if err == nil {
		*f.coalesce = c
	}
	return c, err
}

func (f *fake) FeaturesWithState(name string) (map[string]ethtool.FeatureState, error) {
	if lower, ok := f.lowers[name]; ok {
		if lower == nil {
			return nil, unix.ENODEV
		}
		return lower.features, nil
	}
	return f.features, nil
}

func (f *fake) Change(name string, features map[string]bool) error {
	if lower := f.lowers[name]; lower != nil {
		if features[lro.feature] && !f.features[lro.feature].Active {
			return nil // netdev_sync_upper_features in net/core/dev.c
		}
		f = lower
	}
	err := f.change("feature", true)
	for name, on := range features {
		if state := f.features[name]; err == nil && state.Available {
			state.Active = on
			f.features[name] = state
		}
	}
	return err
}

func (f *fake) read(file string) (string, error) {
	text, ok := f.files[file]
	if !ok {
		return "", os.ErrNotExist
	}
	return text, nil
}

func (f *fake) write(file, text string) error {
	err := f.change("file "+file+"="+text, true)
	if err == nil {
		f.files[file] = text
		for queue := range f.napis[file] {
			f.napis[file][queue], _ = strconv.Atoi(text)
		}
	}
	return err
}

func (f *fake) napiSetting(queue int, file string) (int, error) {
	if f.down || queue >= len(f.napis[file]) || queue >= int(f.channels.CombinedCount) {
		return 0, errors.New("queue-get: no NAPI instance")
	}
	return f.napis[file][queue], nil
}

func (f *fake) setNAPISetting(queue int, file string, value int) error {
	_, err := f.napiSetting(queue, file)
	if err == nil {
		err = f.change("napi", true)
	}
	if err == nil {
		f.napis[file][queue] = value
	}
	return err
}

func (f *fake) polling(int) netdev.Polling {
	p := f.facts
	p.Driver = f.driver
	if f.channels != nil {
		p.Queues = int(f.channels.CombinedCount)
		p.MaxQueues = int(f.channels.MaxCombined)
	}
	return p
}

func (f *fake) holders() ([]Holder, error) { return f.bound, f.refuses["holders"] }

func (f *fake) hasOtherSockets() bool { return f.otherSockets }

func (f *fake) hasProgram() bool { return f.program }
func (f *fake) below() []string  { return slices.Sorted(maps.Keys(f.lowers)) }

func (f *fake) interrupts() []int { return slices.Sorted(maps.Keys(f.irqs)) }

func (f *fake) affinity(irq int) (string, error) { return f.irqs[irq], nil }

func (f *fake) setAffinity(irq int, cores string) error {
	if slices.Contains(f.managed, irq) {
		return unix.EIO
	}
	err := f.change(fmt.Sprintf("irq %d=%s", irq, cores), true)
	if err == nil {
		f.irqs[irq] = cores
	}
	return err
}

func (f *fake) request(b []byte) error {
	switch command := binary.NativeEndian.Uint32(b); command {
	case getRSS, setRSS, setIndirect:
		return f.indirection(command, b)
	}
	var n rxnfc
	if _, err := binary.Decode(b, binary.NativeEndian, &n); err != nil {
		return err
	}
	places, err := f.rule(&n)
	if err == nil {
		err = errors.Join(encode(b, &n), encode(b[binary.Size(&n):], places))
	}
	return err
}

func encode(b []byte, value any) error {
	_, err := binary.Encode(b, binary.NativeEndian, value)
	return err
}

// ETH_RSS_HASH_TOP and RXH_XFRM_SYM_OR_XOR, in their word of struct ethtool_rxfh.
var (
	toeplitz      = binary.NativeEndian.Uint32([]byte{1, 0, 0, 0})
	symmetricHash = binary.NativeEndian.Uint32([]byte{0, 2, 0, 0})
)

func (f *fake) indirection(command uint32, b []byte) error {
	words := make([]uint32, len(b)/4)
	if _, err := binary.Decode(b, binary.NativeEndian, words); err != nil {
		return err
	}
	switch {
	case f.table == nil:
		return unix.EOPNOTSUPP
	case command == getRSS:
		return errors.Join(f.readTable(words), encode(b, words))
	}
	cells := words[2:]
	f.symmetric = command == setRSS && words[atHash] == symmetricHash
	if command == setRSS {
		cells = words[rssWords:][:words[atTableSize]]
	}
	if err := f.change(fmt.Sprint("indirection ", cells), true); err != nil {
		return err
	}
	f.tableIsUsers = len(cells) > 0
	f.resetTable()
	copy(f.table, cells)
	return nil
}

// readTable answers ETHTOOL_GRSSH, as ethtool_get_rxfh in net/ethtool/ioctl.c does.
func (f *fake) readTable(words []uint32) error {
	const keyBytes = 52
	entries, key := words[atTableSize], words[atKeyBytes]
	words[atTableSize] = uint32(len(f.table))
	words[atKeyBytes] = keyBytes
	words[atHash] = toeplitz
	if f.symmetric {
		words[atHash] |= symmetricHash
	}
	switch {
	case entries == 0:
		return nil
	case 4*(len(words)-rssWords) < int(4*entries+key):
		return unix.EFAULT
	case f.needsKey && key != keyBytes:
		return unix.EINVAL
	}
	copy(words[rssWords:], f.table)
	return f.refuses["table"]
}

func (f *fake) rssQueues() uint32 {
	all := f.channels.RxCount + f.channels.CombinedCount
	return min(all, cmp.Or(f.maxRSS, all))
}

// resetTable writes the driver's own table.
func (f *fake) resetTable() {
	for i := range f.table {
		f.table[i] = uint32(i) % f.rssQueues()
	}
}

// rule answers a request about rules in n and with the places of all rules.
func (f *fake) rule(n *rxnfc) (places []uint32, err error) {
	old, taken := f.rules[n.Location]
	switch {
	case n.Command == countRings:
		n.Data = uint64(f.rssQueues())
	case f.rules == nil:
		return nil, unix.EOPNOTSUPP
	case n.Command == countRules:
		n.Rules = uint32(len(f.rules))
		if f.chooses {
			n.Data = locationSpecial
		}
	case n.Command == listRules:
		n.Data = uint64(f.size)
		places = slices.Collect(maps.Keys(f.rules))
	case n.Command == getRule && taken:
		old.Command = getRule
		*n = old
	case n.Command == deleteRule && taken:
		if err := f.change(fmt.Sprint("rule delete ", n.Location), true); err != nil {
			return nil, err
		}
		delete(f.rules, n.Location)
	case n.Command == insertRule:
		if err := f.change(fmt.Sprintf("rule insert %d", int32(n.Location)), true); err != nil {
			return nil, err
		}
		if f.chooses != (n.Location == locationAny) {
			return nil, unix.EINVAL
		}
		if f.chooses {
			n.Location = uint32(len(f.rules)) + 100
		}
		f.rules[n.Location] = *n
	default:
		return nil, unix.ENOENT
	}
	return places, nil
}

// queues returns channels with that many combined queues and a maximum of limit.
func queues(combined, limit uint32) *ethtool.Channels {
	return &ethtool.Channels{CombinedCount: combined, MaxCombined: limit}
}

// filters returns features with ntuple filters that are on or off.
func filters(on bool) map[string]ethtool.FeatureState {
	return map[string]ethtool.FeatureState{ntuple.feature: {Available: true, Active: on}}
}

// trial is a job on a fake driver.
type trial struct {
	*job
	*fake
	lines []string
}

func newTrial(t *testing.T, f *fake) *trial {
	t.Helper()
	dir := t.TempDir()
	w := &trial{fake: f}
	link := &netlink.Dummy{LinkAttrs: netlink.LinkAttrs{Name: f.name(), Index: 7, NumRxQueues: 4,
		NumTxQueues: 4}}
	o := Options{Dirs: Dirs{Pins: filepath.Join(dir, "bpf"), Undo: dir}}
	o.Logf = func(format string, args ...any) {
		w.lines = append(w.lines, fmt.Sprintf(format, args...))
	}
	w.job = &job{Options: o, link: link, driver: f}
	return w
}

// expectLine fails unless a reported line has all of these words.
func (w *trial) expectLine(t *testing.T, words ...string) {
	t.Helper()
	for _, line := range w.lines {
		if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) }) {
			return
		}
	}
	t.Errorf("no line has all of %q:\n%s", words, strings.Join(w.lines, "\n"))
}

// expectChanges fails unless the driver was asked for exactly these changes, and forgets them.
func (w *trial) expectChanges(t *testing.T, want ...string) {
	t.Helper()
	if !slices.Equal(w.did, want) {
		t.Errorf("changes %q, want %q", w.did, want)
	}
	w.did = nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// expect fails unless err has all of these words.
func expect(t *testing.T, err error, words ...string) {
	t.Helper()
	for _, w := range words {
		if err == nil || !strings.Contains(err.Error(), w) {
			t.Fatalf("%q is missing in %v", w, err)
		}
	}
}

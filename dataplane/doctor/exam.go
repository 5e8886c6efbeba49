package doctor

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/nic"
)

// Source provides access to the machine. ThisMachine returns the real one.
type Source struct {
	Root string // directory that stands for "/"
	// Interfaces describes the named interfaces, or all of them.
	Interfaces func(names ...string) ([]nic.Interface, error)
	Settings   func(i *nic.Interface) Settings
	// Try does what an AF_XDP process does first, and undoes it: it opens a socket, loads a program
	// unless one is there already, and opens a port on a link of its own.
	Try     func(load bool) []Attempt
	Open    func(path string) error // opens a device for writing and closes it
	Cores   []int                   // that this process may use
	Program string                  // path of the program that needs capabilities
	User    string                  // name of the user who runs it

	Pinnable []int // dataplane.PinnableCores; a loop may have one of these or of Cores
	Isolated []int // of dataplane.Cores, which knows more than the kernel's list

	// LacksLong is afxdp.LacksLong, and LacksBusyPoll is afxdp.LacksBusyPoll.
	LacksLong, LacksBusyPoll bool

	// CopiesOnWrite is dataplane.CopiesOnWrite.
	CopiesOnWrite func(dir string) (fileSystem, remedy string)

	// QueuePatience is the timeout for a busy queue to become free. The kernel frees a queue
	// shortly after its process exits.
	QueuePatience time.Duration
}

// Settings are settings of an interface that nic.Interface does not have.
type Settings struct {
	Offloads      map[string]bool // by the kernel's names
	Fixed         map[string]bool // offloads that nobody can change
	VLANs         []int           // ids that VLAN interfaces on it have registered
	Indirection   []uint32        // queue of each entry of the RSS table; nil: there is none
	DeferHardIRQs int             // -1: unknown
	GroFlushNs    int             // -1: unknown
	RxStep        int             // netdev.Sysfs.RxStep; 0: 1
	Coalescing    string          // netdev.CoalescingOf

	maxMTU int // the largest that the device allows; 0: unknown

	link linkSettings

	// unread says why fields are unknown. A setting that the driver does not have is no error.
	unread struct{ table, offloads, coalescing, sysfs, maxMTU error }

	// napi is netdev.NAPISetting for this interface. It may be nil.
	napi func(queue int, name string) (int, error)
	// polling is netdev.ReadPolling for this interface. It may be nil.
	polling func(queue int) netdev.Polling
}

// Attempt is the result of a trial operation.
type Attempt struct {
	What string
	Mend string // the fix, if it failed
	Err  error
}

// errNotTried marks an Attempt that needs more privileges than a node does.
var errNotTried = errors.New("not tried")

// exam is one examination.
type exam struct {
	need *Need
	from *Source
	page Page
	seen map[string]*seen // interfaces, by name

	doubt *doubt // about the next line
}

// seen caches the properties of an interface.
type seen struct {
	*nic.Interface
	Settings
	err error
}

// Examine checks every requirement of need.
func Examine(need *Need, from *Source) *Page {
	e := &exam{need: need, from: from, seen: map[string]*seen{}}
	e.kernel()
	e.privileges()
	e.memory()
	e.logDisk()
	e.clockSource()
	if need.spinsOnCore() || need.Bare {
		e.steal()
	}
	if need.Bare {
		e.allCores()
	}
	e.cores()
	e.cpuLimit()
	e.requests()
	e.sessions()
	for _, n := range need.NICs {
		e.nic(n)
	}
	for _, name := range need.UDPInterfaces {
		e.udpDeferral(name)
		if need.spinsOnCore() { // else a wake-up takes longer than any of them
			e.linkDelays(name)
		}
	}
	if need.Bare {
		e.candidates()
	}
	return &e.page
}

// look returns the properties of an interface, and caches them.
func (e *exam) look(name string) *seen {
	s := e.seen[name]
	if s == nil {
		s = &seen{}
		e.seen[name] = s
		all, err := e.from.Interfaces(name)
		s.err = err
		if err == nil {
			s.Interface, s.Settings = &all[0], e.from.Settings(&all[0])
		}
	}
	return s
}

// add adds a finding. A green one becomes unknown if its facts could not all be read (doubt.go).
func (e *exam) add(g Grade, what, text, fix string) {
	if d := e.doubt; g == Green && d != nil {
		e.unknown(what, "unknown: "+d.why.Error(), d.fix)
		return
	}
	e.addLine(Line{Grade: g, What: what, Text: text, Mend: fix})
}

// addLine adds a line unless it is a duplicate: two queues of an interface share most findings.
func (e *exam) addLine(l Line) {
	e.doubt = nil
	if !slices.Contains(e.page.Lines, l) {
		e.page.Lines = append(e.page.Lines, l)
	}
}

func (e *exam) green(what, text string)       { e.add(Green, what, text, "") }
func (e *exam) yellow(what, text, fix string) { e.add(Yellow, what, text, fix) }
func (e *exam) red(what, text, fix string)    { e.add(Red, what, text, fix) }

// read returns the content of a file without surrounding blanks, and whether it could be read. A
// missing file is a fact: the kernel does not have it. Other errors cast doubt on the next line.
func (e *exam) read(path string) (text string, ok bool) {
	content, err := os.ReadFile(filepath.Join(e.from.Root, path))
	if !errors.Is(err, fs.ErrNotExist) {
		e.doubtIf(err, fileAdvice)
	}
	return strings.TrimSpace(string(content)), err == nil
}

// number reads a file that holds one number.
func (e *exam) number(path string) (n int64, ok bool) {
	text, ok := e.read(path)
	n, err := strconv.ParseInt(text, 10, 64)
	return n, ok && err == nil
}

// coreList reads a file that holds a list of cores. One that is missing or holds something else,
// such as "(null)", is empty.
func (e *exam) coreList(path string) []int {
	text, _ := e.read(path)
	cores, _ := dataplane.ParseCores(text)
	return cores
}

// glob returns the files that match a pattern.
func (e *exam) glob(pattern string) []string {
	root := filepath.Clean(e.from.Root)
	paths, _ := filepath.Glob(filepath.Join(root, pattern))
	for i, p := range paths {
		paths[i] = "/" + strings.TrimLeft(strings.TrimPrefix(p, root), "/")
	}
	return paths
}

package afxdp

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/header"
	"wirepaxos/internal/sys"
)

// steering holds descriptors of the XDP program on an interface: of its link and its maps.
//
// All processes on the interface share one program. The first one attaches it by a bpf_link; the
// others find the link and open it too. The kernel detaches the program when the last descriptor is
// closed, even after a crash. A pin (pin.go) holds a permanent reference, and admits processes that
// may not enumerate links.
type steering struct {
	link       link.Link
	info       linkInfo // of isDetached; here, so that it does not move or allocate
	sockets    *ebpf.Map
	queues     *ebpf.Map
	keys       *ebpf.Map
	unsteered  *ebpf.Map
	entries    []byte // of queues, once creditOf has mapped them
	byPins     bool   // they were opened by the program's pins
	native     bool   // the program runs in the driver
	whyGeneric string // why it does not
	baseline   uint64 // unsteered packets before this port
}

// errRaced says that another process attached or detached a program at the same moment.
var errRaced = errors.New("another process is attaching or detaching its XDP program")

// openSteering joins our program on the interface, or attaches it. It tries again if another
// process does so at the same moment.
func openSteering(n *nic) (*steering, *Error) {
	const tries, pause = 200, 5 * time.Millisecond
	var err error
	for try := range tries {
		var s *steering
		n.lastTry = try == tries-1
		s, err = tryOpenSteering(n)
		if err == nil {
			return s, nil
		}
		if !errors.Is(err, errRaced) {
			break
		}
		time.Sleep(pause)
	}
	var known *Error
	switch {
	case errors.As(err, &known):
		return nil, known
	case errors.Is(err, unix.EPERM), errors.Is(err, unix.EACCES):
		return nil, noPrivilege(sys.KernelError(err))
	}
	return nil, fault(ErrProgram, err, "`ip link show dev %s` shows what is attached", n.name)
}

// kept has the programs of CloseKeepingProgram, by nic.pins. The next Open takes the descriptors
// over, since it may lack the capability to join a program.
var kept sync.Map

// keep leaves the descriptors to the next Open of the interface. It closes them if none comes.
func (s *steering) keep(pins string) {
	if old, ok := kept.Swap(pins, s); ok {
		old.(*steering).closeDescriptors()
	}
	time.AfterFunc(time.Minute, func() {
		if kept.CompareAndDelete(pins, s) {
			s.closeDescriptors()
		}
	})
}

func tryOpenSteering(n *nic) (*steering, error) {
	if found, ok := kept.LoadAndDelete(n.pins); ok {
		s := found.(*steering)
		if !s.isDetached() {
			return s, nil
		}
		s.closeDescriptors()
	}
	id, native, err := n.attachedProgram()
	if err != nil {
		return nil, err
	}
	if id == 0 {
		return attachSteering(n)
	}
	if s := openPinned(n.pins, ebpf.ProgramID(id)); s != nil {
		return s.joined(native), nil
	}
	return joinSteering(n, ebpf.ProgramID(id), native)
}

// joinSteering opens the program on the interface if it is ours.
func joinSteering(n *nic, id ebpf.ProgramID, native bool) (_ *steering, err error) {
	prog, err := ebpf.NewProgramFromID(id)
	if errors.Is(err, os.ErrNotExist) {
		return nil, errRaced
	}
	if err != nil {
		return nil, fmt.Errorf("open XDP program %d on the interface: %w", id, err)
	}
	defer prog.Close()
	info, err := prog.Info()
	if err != nil {
		return nil, fmt.Errorf("read XDP program %d on the interface: %w", id, err)
	}
	if info.Name != programName {
		return nil, fault(ErrForeign, nil,
			"program %q (id %d) is not ours: stop what attached it, replace it by `wirepaxos nic "+
				"attach %s --replace`, or use another interface",
			info.Name, id, n.name)
	}
	s := (&steering{}).joined(native)
	defer func() {
		if err != nil {
			s.closeDescriptors()
		}
	}()
	s.link, err = findLink(id)
	if err != nil {
		return nil, err
	}
	ids, _ := info.MapIDs()
	if err = s.openMaps(ids); err != nil {
		return nil, err
	}
	return s, nil
}

// joined notes how another process attached the program.
func (s *steering) joined(native bool) *steering {
	s.native = native
	if !native {
		s.whyGeneric = "the program on the interface was attached in generic mode"
	}
	return s
}

// findLink finds the link of a program among all links of the machine. It compares the program's
// id: the index of an interface is not unique across network namespaces.
func findLink(id ebpf.ProgramID) (link.Link, error) {
	it := new(link.Iterator)
	defer it.Close()
	for it.Next() {
		info, err := it.Link.Info()
		if err != nil || info.Program != id || info.XDP() == nil {
			continue
		}
		if info.XDP().Ifindex == 0 { // detached: the interface is going away
			return nil, errRaced
		}
		return it.Take(), nil
	}
	if err := it.Err(); err != nil && !errors.Is(err, unix.EAGAIN) {
		return nil, fmt.Errorf("look for the link of XDP program %d: %w", id, err)
	}
	return nil, errRaced // the link is not there yet, or no longer
}

func (s *steering) openMaps(ids []ebpf.MapID) error {
	for _, id := range ids {
		m, err := ebpf.NewMapFromID(id)
		if err != nil {
			return fmt.Errorf("open map %d of the XDP program: %w", id, err)
		}
		info, err := m.Info()
		if err != nil {
			m.Close()
			return fmt.Errorf("read map %d of the XDP program: %w", id, err)
		}
		place := s.mapNamed(info.Name)
		if place == nil || *place != nil {
			m.Close()
			continue
		}
		*place = m
	}
	for _, spec := range mapSpecs(1) {
		m := *s.mapNamed(spec.Name)
		if m == nil || m.Type() != spec.Type || m.KeySize() != spec.KeySize ||
			m.ValueSize() != spec.ValueSize {
			return fault(ErrForeign, nil,
				"program %q does not have the maps of this version: stop the processes that use it",
				programName)
		}
	}
	return nil
}

// mapNamed returns the field for the map with a name, or nil.
func (s *steering) mapNamed(name string) **ebpf.Map {
	switch name {
	case mapSockets:
		return &s.sockets
	case mapQueues:
		return &s.queues
	case mapKeys:
		return &s.keys
	case mapUnsteered:
		return &s.unsteered
	}
	return nil
}

// enter makes the program redirect l's packets on a queue to the socket fd, which is bound to it.
// It overwrites old entries of the queue: the kernel binds a queue to one socket.
func (s *steering) enter(queue, fd int, l *header.Link) error {
	place, key := uint32(queue), steeringKey(l)
	var err error
	s.baseline, err = s.countUnsteered()
	if err != nil {
		return err
	}
	err = s.keys.Put(key, uint32(1))
	if errors.Is(err, unix.E2BIG) {
		if err = s.removeOldKeys(); err == nil {
			err = s.keys.Put(key, uint32(1))
		}
	}
	if err != nil {
		return fmt.Errorf("enter the key: %w", err)
	}
	if err := s.sockets.Put(place, uint32(fd)); err != nil {
		return fmt.Errorf("enter the socket: %w", err)
	}
	if err := s.queues.Put(place, key|keyHasCredit); err != nil {
		return fmt.Errorf("enter the queue: %w", err)
	}
	return nil
}

// isDetached reports whether somebody has detached the program, which processes that hold the link
// cannot prevent.
func (s *steering) isDetached() bool {
	raw, ok := s.link.(interface{ FD() int })
	if !ok {
		return false
	}
	index, err := linkInterface(raw.FD(), &s.info)
	return err == nil && index == 0
}

// countUnsteered returns how many packets with the key of a socket arrived on another queue.
func (s *steering) countUnsteered() (uint64, error) {
	var each []uint64
	if err := s.unsteered.Lookup(uint32(0), &each); err != nil {
		return 0, fmt.Errorf("read unsteered packets: %w", err)
	}
	sum := uint64(0)
	for _, n := range each {
		sum += n
	}
	return sum, nil
}

// closeDescriptors drops our references to the program. The kernel removes a closed socket from the
// map itself, and its packets go to the kernel from then on.
func (s *steering) closeDescriptors() {
	if s.entries != nil {
		_ = unix.Munmap(s.entries) // does not fail for a mapping that we made
		s.entries = nil
	}
	for _, m := range []*ebpf.Map{s.sockets, s.queues, s.keys, s.unsteered} {
		if m != nil {
			m.Close()
		}
	}
	if s.link != nil {
		s.link.Close()
	}
}

package afxdp

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/netdev"
)

// PinDir is the mount point of the bpffs for pins. It is outside /sys/fs/bpf, which a new mount of
// sysfs hides.
const PinDir = "/run/wirepaxos/bpf"

// Pins of one interface, in their own directory. The link's pin keeps the program attached. A
// process that can open all pins shares the program without further capabilities.
const (
	pinLink    = "link"
	pinProgram = "program"
)

// KeepOwner tells Pin not to change the owner of the pins.
const KeepOwner = -1

// PinFolder returns the directory of an interface's pins below root. Its name has the network
// namespace of the calling thread, because interface indexes are per namespace.
func PinFolder(root string, index int) string {
	return filepath.Join(root, fmt.Sprintf("net%d_if%d", netdev.Namespace(), index))
}

// Pin keeps our program on the interface while no process has a port there. It attaches the program
// if necessary and pins link, program and maps in folder, which must be in a bpffs. Pinning again
// changes at most the owner: the user whose processes need only CAP_NET_RAW for a port there. If it
// fails it leaves no pins.
func Pin(name, folder string, owner int) error {
	n, fail := lookNIC(name, 0)
	if fail != nil {
		fail.Interface = name
		return fail
	}
	n.readDriver()
	n.pins = folder
	s, fail := openSteering(n)
	if fail != nil {
		fail.Interface = name
		return fail
	}
	defer s.closeDescriptors()
	var err error
	if !s.byPins {
		if err = removePins(folder); err == nil {
			err = s.pin(n, folder)
		}
	}
	if err == nil {
		err = givePins(folder, owner)
	}
	if err == nil {
		return nil
	}
	if !s.byPins {
		_ = removePins(folder) // keep the original error
	}
	return fmt.Errorf("afxdp: %s: %w", name, err)
}

// pin creates the pins. The link's pin comes last, so its presence implies the others.
func (s *steering) pin(n *nic, folder string) error {
	if err := os.Mkdir(folder, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return fmt.Errorf("create the directory of pins: %w", err)
	}
	for _, spec := range mapSpecs(1) {
		if err := (*s.mapNamed(spec.Name)).Pin(filepath.Join(folder, spec.Name)); err != nil {
			return fmt.Errorf("pin map %s: %w", spec.Name, err)
		}
	}
	id, _, err := n.attachedProgram()
	if err != nil {
		return err
	}
	prog, err := ebpf.NewProgramFromID(ebpf.ProgramID(id))
	if err != nil {
		return fmt.Errorf("open XDP program %d: %w", id, err)
	}
	defer prog.Close()
	if err := prog.Pin(filepath.Join(folder, pinProgram)); err != nil {
		return fmt.Errorf("pin the program: %w", err)
	}
	if err := s.link.Pin(filepath.Join(folder, pinLink)); err != nil {
		return fmt.Errorf("pin the link: %w", err)
	}
	return nil
}

// openPinned opens the XDP program by its pins in folder. It returns nil if that program has no
// complete pins there, or if they belong to another user.
func openPinned(folder string, id ebpf.ProgramID) *steering {
	s := &steering{byPins: true}
	var err error
	s.link, err = link.LoadPinnedLink(filepath.Join(folder, pinLink), nil)
	if err != nil {
		return nil
	}
	info, err := s.link.Info()
	isThis := err == nil && info.Program == id && pinnedName(folder) == programName
	for _, spec := range mapSpecs(1) {
		if isThis {
			*s.mapNamed(spec.Name), err = ebpf.LoadPinnedMap(filepath.Join(folder, spec.Name), nil)
			isThis = err == nil
		}
	}
	if !isThis {
		s.closeDescriptors()
		return nil
	}
	return s
}

// pinnedName returns the name of the program that is pinned in folder, or "".
func pinnedName(folder string) string {
	prog, err := ebpf.LoadPinnedProgram(filepath.Join(folder, pinProgram), nil)
	if err != nil {
		return ""
	}
	defer prog.Close()
	info, err := prog.Info()
	if err != nil {
		return ""
	}
	return info.Name
}

// givePins makes a user the owner of the pins in folder.
func givePins(folder string, owner int) error {
	for _, name := range pinNames() {
		if err := os.Chown(filepath.Join(folder, name), owner, -1); err != nil {
			return fmt.Errorf("give a pin to user %d: %w", owner, err)
		}
	}
	return nil
}

// pinNames returns the names of all pins of an interface, that of the link first.
func pinNames() []string {
	names := []string{pinLink, pinProgram}
	for _, spec := range mapSpecs(1) {
		names = append(names, spec.Name)
	}
	return names
}

// PinnedIn returns the index of the interface whose program is pinned in folder. stale says that
// the pins keep no program: the interface is gone, or a process was killed while it created them.
func PinnedIn(folder string) (index int, stale bool) {
	kept, err := link.LoadPinnedLink(filepath.Join(folder, pinLink), nil)
	if err != nil {
		return 0, !errors.Is(err, os.ErrPermission)
	}
	defer kept.Close()
	info, err := kept.Info()
	if err != nil || info.XDP() == nil || info.XDP().Ifindex == 0 {
		return 0, true
	}
	return int(info.XDP().Ifindex), false
}

// PinFolders returns the directories below root that pin a program. They need not be the PinFolder
// of its interface: a program stays attached when the interface moves to another network namespace.
func PinFolders(root string, program uint32) []string {
	folders, _ := filepath.Glob(filepath.Join(root, "net*_if*"))
	return slices.DeleteFunc(folders, func(folder string) bool {
		kept, err := link.LoadPinnedLink(filepath.Join(folder, pinLink), nil)
		if err != nil {
			return true
		}
		defer kept.Close()
		info, err := kept.Info()
		return err != nil || uint32(info.Program) != program
	})
}

// Unpin removes the pins in folder, and folder. The kernel detaches the program when no process
// uses it.
func Unpin(folder string) error { return removePins(folder) }

// removePins removes what pin creates, the link first, and nothing else.
func removePins(folder string) error {
	for _, name := range pinNames() {
		if err := os.Remove(filepath.Join(folder, name)); err != nil &&
			!errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("remove a pin: %w", err)
		}
	}
	err := os.Remove(folder)
	if errors.Is(err, unix.ENOTEMPTY) {
		var others []string
		entries, _ := os.ReadDir(folder)
		for _, e := range entries {
			others = append(others, e.Name())
		}
		return fmt.Errorf("%s has pins that are not ours (%s): remove them first", folder,
			strings.Join(others, ", "))
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove the directory of pins: %w", err)
	}
	return nil
}

// removeOldKeys deletes steering keys that no queue uses. Closing a socket leaves its key behind.
func (s *steering) removeOldKeys() error {
	var used []uint64
	var place uint32
	var key uint64
	for it := s.queues.Iterate(); it.Next(&place, &key) && place < s.sockets.MaxEntries(); {
		used = append(used, key&^keyHasCredit)
	}
	var all []uint64
	var one uint32
	it := s.keys.Iterate()
	for it.Next(&key, &one) {
		all = append(all, key)
	}
	if err := it.Err(); err != nil {
		return fmt.Errorf("read the keys: %w", err)
	}
	for _, key := range all {
		if slices.Contains(used, key) {
			continue
		}
		if err := s.keys.Delete(key); err != nil && !errors.Is(err, ebpf.ErrKeyNotExist) {
			return fmt.Errorf("remove a key: %w", err)
		}
	}
	return nil
}

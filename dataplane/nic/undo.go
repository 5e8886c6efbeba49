package nic

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"wirepaxos/dataplane/netdev"
	"wirepaxos/internal/atomicfile"
)

// undoLog holds the settings that one interface had before we changed them.
type undoLog struct {
	Interface string     `json:"interface"`
	Index     int        `json:"index"`
	MAC       string     `json:"mac"`
	Namespace uint64     `json:"namespace"`
	Boot      string     `json:"boot"`
	Began     time.Time  `json:"began"`
	Old       []oldValue `json:"old"`              // in the order of the changes; each setting once
	Device    uint64     `json:"device,omitempty"` // netdev.DeviceID; 0: unknown
	lasting

	path string // of its file, which keeps its name if the interface gets another
}

// oldValue is the value of a setting before our first change of it.
type oldValue struct {
	Setting string `json:"setting"`
	Value   string `json:"value"`
	// DefaultTable says that Value was the driver's own RSS table for the queues of that time.
	DefaultTable bool `json:"default_table,omitempty"`
}

func bootID() string {
	id, err := netdev.ReadText("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "unknown"
	}
	return id
}

func (d Dirs) newUndoLog(l netlink.Link) *undoLog {
	a := l.Attrs()
	u := &undoLog{Interface: a.Name, Index: a.Index, MAC: a.HardwareAddr.String(),
		Namespace: netdev.Namespace(), Boot: bootID(), Began: time.Now().UTC(),
		Device: netdev.DeviceID(a.Name, a.Index), path: d.undoPath(a.Name)}
	other, _ := readUndoLog(u.path)
	if other != nil && other.isNeeded() {
		u.path = d.undoPath(fmt.Sprintf("%s:%d", a.Name, a.Index)) // no interface has such a name
	}
	return u
}

// mismatch returns why the log does not belong to the interface, or nil if it does. The settings
// are gone with the boot or the interface that had them.
func (u *undoLog) mismatch(l netlink.Link) error {
	if u.Boot != bootID() {
		return errors.New("the machine was rebooted")
	}
	a := l.Attrs()
	isSame := u.Index == a.Index && u.Namespace == netdev.Namespace()
	device := netdev.DeviceID(a.Name, a.Index)
	if device != 0 && u.Device != 0 {
		isSame = device == u.Device
	}
	if !isSame {
		return fmt.Errorf("%s is another interface now (index %d, was %d)", a.Name, a.Index,
			u.Index)
	}
	return nil
}

// isNeeded reports whether the log's interface is still in this namespace, under any name.
func (u *undoLog) isNeeded() bool {
	l, err := netlink.LinkByIndex(u.Index)
	return err == nil && u.mismatch(l) == nil
}

func (u *undoLog) has(setting string) bool {
	return slices.ContainsFunc(u.Old, func(o oldValue) bool { return o.Setting == setting })
}

// add records the old value of a setting unless one is recorded, and reports whether it did.
func (u *undoLog) add(setting, value string) bool {
	if u.has(setting) {
		return false
	}
	u.Old = append(u.Old, oldValue{Setting: setting, Value: value})
	return true
}

func (u *undoLog) remove(setting string) {
	u.Old = slices.DeleteFunc(u.Old, func(o oldValue) bool { return o.Setting == setting })
}

func (d Dirs) undoPath(name string) string {
	return filepath.Join(d.Undo, fmt.Sprintf("%s@net%d.json", name, netdev.Namespace()))
}

// findUndoLog returns the log of an interface, or nil if there is none. The interface may have had
// another name or namespace when it was changed.
func (d Dirs) findUndoLog(l netlink.Link) (*undoLog, error) {
	paths, _ := filepath.Glob(filepath.Join(d.Undo, "*@net*.json")) // the pattern is valid
	for _, path := range paths {
		u, _ := readUndoLog(path) // a damaged log matters only under the interface's name
		if u != nil && u.mismatch(l) == nil {
			return u, nil
		}
	}
	_, err := readUndoLog(d.undoPath(l.Attrs().Name))
	return nil, err
}

// readUndoLog returns the log in a file, or nil if there is none.
func readUndoLog(path string) (*undoLog, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the old settings: %w", err)
	}
	u := &undoLog{path: path}
	if err := json.Unmarshal(text, u); err != nil {
		return nil, fmt.Errorf("read the old settings: %s: %w: save what you need of it and "+
			"remove it", path, err)
	}
	return u, nil
}

// writeUndoLog replaces the log and syncs it. A log that holds nothing is removed.
func writeUndoLog(u *undoLog) error {
	if len(u.Old) == 0 && u.lasting.isEmpty() {
		return removeFile(u.path)
	}
	text, err := json.MarshalIndent(u, "", "  ")
	if err != nil {
		return err
	}
	err = atomicfile.Write(u.path, 0o644, atomicfile.Unique|atomicfile.Durable, append(text, '\n'))
	if err != nil {
		return fmt.Errorf("save the old settings: %w", err)
	}
	return nil
}

func removeFile(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove the old settings: %w", err)
	}
	return nil
}

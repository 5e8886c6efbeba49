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
	Old       []oldValue `json:"old"` // in the order of the changes; each setting once
	lasting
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

func newUndoLog(l netlink.Link) *undoLog {
	a := l.Attrs()
	return &undoLog{Interface: a.Name, Index: a.Index, MAC: a.HardwareAddr.String(),
		Namespace: netdev.Namespace(), Boot: bootID(), Began: time.Now().UTC()}
}

// mismatch returns why the log does not belong to the interface, or nil if it does. The settings
// are gone with the boot or the interface that had them.
func (u *undoLog) mismatch(l netlink.Link) error {
	a := l.Attrs()
	switch {
	case u.Boot != bootID():
		return errors.New("the machine was rebooted")
	case u.Index != a.Index || u.Namespace != netdev.Namespace():
		return fmt.Errorf("%s is another interface now (index %d, was %d)", a.Name, a.Index,
			u.Index)
	}
	return nil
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

// readUndoLog returns the log of an interface, or nil if there is none.
func (d Dirs) readUndoLog(name string) (*undoLog, error) {
	path := d.undoPath(name)
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the old settings: %w", err)
	}
	u := &undoLog{}
	if err := json.Unmarshal(text, u); err != nil {
		return nil, fmt.Errorf("read the old settings: %s: %w: save what you need of it and "+
			"remove it", path, err)
	}
	return u, nil
}

// writeUndoLog replaces the log and syncs it. A log that holds nothing is removed.
func (d Dirs) writeUndoLog(u *undoLog) error {
	path := d.undoPath(u.Interface)
	if len(u.Old) == 0 && u.lasting.isEmpty() {
		return removeFile(path)
	}
	text, err := json.MarshalIndent(u, "", "  ")
	if err != nil {
		return err
	}
	err = atomicfile.Write(path, 0o644, atomicfile.Unique|atomicfile.Durable, append(text, '\n'))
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

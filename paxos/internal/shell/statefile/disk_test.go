package statefile

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// syncLog notes the directories that are synced.
type syncLog struct {
	HostDisk
	synced []string
}

func (d *syncLog) SyncDir(dir string) error {
	path, err := filepath.EvalSymlinks(dir)
	d.synced = append(d.synced, path)
	return err
}

func TestNewDirectoryIsSynced(t *testing.T) {
	top, err := filepath.EvalSymlinks(t.TempDir())
	dir, d := top+"/made/state", &syncLog{}
	if err := errors.Join(err, os.MkdirAll(dir, 0o700), syncNewDir(d, dir)); err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(d.synced, top) || !slices.Contains(d.synced, top+"/made") {
		t.Errorf("it has synced %q", d.synced)
	}
	d.synced = nil
	if err := errors.Join(os.WriteFile(dir+"/file", nil, 0o600), syncNewDir(d, dir)); err != nil {
		t.Fatal(err)
	}
	if d.synced != nil {
		t.Errorf("a later start has synced %q", d.synced)
	}
}

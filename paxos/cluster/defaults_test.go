package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestIsLocal(t *testing.T) {
	for peers, want := range map[string]bool{"127.0.0.1:1,127.0.0.2:1": true, "[::1]:1": true,
		"localhost:1": true, "127.0.0.1:1,10.0.0.1": false, "kv1": false,
		"02:00:00:00:00:01": false} {
		f, err := FromPeers(peers)
		noErrors(t, err)
		if f.IsLocal() != want {
			t.Errorf("%s: want %v", peers, want)
		}
		f.Nodes[0].Bind = "0.0.0.0"
		if f.IsLocal() {
			t.Errorf("%s is local although it listens on all addresses", peers)
		}
	}
}

const handWritten = `cluster = "0x00000000000000d1"
transport = "udp"
%node = [{id = 1, roles = ["replica"], ip = "10.0.0.1"}]`

func parseWith(t *testing.T, lines string) *File {
	f, _, err := Parse("c.toml", []byte(strings.Replace(handWritten, "%", lines, 1)))
	noErrors(t, err)
	return f
}

func TestMemoryMustBeNamed(t *testing.T) {
	for _, line := range []string{"", "storage = \"memory\"\n"} {
		f := parseWith(t, line)
		noErrors(t, f.Set("window=4096"))
		if f.CheckDurable() == nil {
			t.Errorf("a file with %q may run", line)
		}
		noErrors(t, f.Set("storage=memory"), f.CheckDurable())
	}
	noErrors(t, parseWith(t, "storage = \"wal\"\n").CheckDurable())
}

func TestAKeyEncryptsUnlessTheFileSaysNo(t *testing.T) {
	for line, want := range map[string]bool{"": true, "encrypt = false\n": false} {
		again, _, err := Parse("c.toml", parseWith(t, line).Encode())
		noErrors(t, err)
		if again.Encrypt != want {
			t.Errorf("with %q: want %v", line, want)
		}
	}
}

// syncLog notes the directories that are synced.
type syncLog struct {
	hostDisk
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
	noErrors(t, err, os.MkdirAll(dir, 0o700), syncNewDir(d, dir))
	if !slices.Contains(d.synced, top) || !slices.Contains(d.synced, top+"/made") {
		t.Errorf("it has synced %q", d.synced)
	}
	d.synced = nil
	noErrors(t, os.WriteFile(dir+"/file", nil, 0o600), syncNewDir(d, dir))
	if d.synced != nil {
		t.Errorf("a later start has synced %q", d.synced)
	}
}

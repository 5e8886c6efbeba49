package sys

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRiskOfAnOverlay(t *testing.T) {
	root := resolve(t.TempDir())
	for _, dir := range []string{"in memory/upper", "disk/upper"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	mounts := Mounts(fmt.Sprintf(`1 0 0:1 / / rw - overlay overlay rw,upperdir=/cow/upper,workdir=w
2 1 0:2 / %[1]s/in\040memory rw - tmpfs tmpfs rw
3 1 8:1 / %[1]s/disk rw - ext4 /dev/sda1 rw
4 1 0:4 / /live rw - overlay overlay rw,upperdir=%[1]s/in\040memory/upper,workdir=w
5 1 0:5 / /layered rw - overlay overlay rw,upperdir=%[1]s/disk/upper,workdir=w
6 1 0:6 / /foreign rw - overlay overlay rw,upperdir=%[1]s/in\040memory/of-the-host,workdir=w
7 1 0:7 / /fast rw - overlay overlay rw,upperdir=%[1]s/disk/upper,workdir=w,volatile
`, root))
	for dir, want := range map[string]Risk{
		root + "/disk/state":      {},
		"/layered/state":          {},
		root + "/in memory/state": {"tmpfs", true, true},
		"/live/state":             {"writes to memory", true, true},
		"/fast/state":             {"ignores syncs", false, true},
		"/foreign/state":          {"container", false, false},
		"/state":                  {"container", false, false},
	} {
		got := mounts.RiskOf(dir)
		if want.FileSystem != "" && strings.Contains(got.FileSystem, want.FileSystem) {
			want.FileSystem = got.FileSystem
		}
		if got != want {
			t.Errorf("%s: got %+v, want %+v", dir, got, want)
		}
	}
}

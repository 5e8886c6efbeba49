package quirk

import (
	"testing"
	"testing/fstest"
)

// The zero-copy of virtio_net counts as safe only if sysfs shows that the driver is built in.
func TestZeroCopyBug(t *testing.T) {
	module := fstest.MapFS{"virtio_net/initstate": {}, "ice/initstate": {}}
	builtIn := fstest.MapFS{"virtio_net/parameters/napi_tx": {}}
	for name, c := range map[string]struct {
		modules fstest.MapFS
		driver  string
		hasBug  bool
	}{
		"a module":       {module, "virtio_net", true},
		"built in":       {builtIn, "virtio_net", false},
		"no sysfs":       {nil, "virtio_net", true},
		"another driver": {module, "ice", false},
	} {
		if got := zeroCopyBug(c.modules, c.driver); (got != "") != c.hasBug {
			t.Errorf("%s: %q", name, got)
		}
	}
}

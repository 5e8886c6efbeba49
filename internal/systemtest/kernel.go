package systemtest

import (
	"testing"

	"wirepaxos/internal/sys"
)

// NeedKernel skips a test on a kernel before the version that brought a feature.
func NeedKernel(t testing.TB, version, feature string) {
	t.Helper()
	if sys.OlderThan(sys.KernelRelease(), version) {
		t.Skipf("needs Linux %s: %s", version, feature)
	}
}

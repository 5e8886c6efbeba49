package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"wirepaxos/internal/tier"
)

// `paxoskv wait` succeeds only once the replica is ready, and says why it is not.
func TestWait(t *testing.T) {
	tier.System(t)
	var refusals atomic.Int64
	replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" || refusals.Add(-1) >= 0 {
			http.Error(w, "no quorum", http.StatusServiceUnavailable)
		}
	}))
	defer replica.Close()
	address := replica.Listener.Addr().String()
	refusals.Store(2)
	out, err := command("wait", address).CombinedOutput()
	if err != nil || refusals.Load() != -1 || strings.Count(string(out), "no quorum") != 1 {
		t.Errorf("%v with %d refusals left: %s", err, refusals.Load(), out)
	}
	refusals.Store(1 << 40)
	for arg, want := range map[string]string{address: "is not ready", replica.URL: "no HOST:PORT"} {
		out, err = command("wait", arg, "--timeout", "100ms").CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v, and no %q in: %s", arg, err, want, out)
		}
	}
}

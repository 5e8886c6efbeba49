//go:build system || long

package ethtool

import (
	"fmt"
	"maps"
	"runtime"
	"testing"

	library "github.com/safchain/ethtool"
	"github.com/vishvananda/netns"

	"wirepaxos/internal/vethtest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// atDepth calls fn below so many small stack frames.
//
//go:noinline
func atDepth(frames int, fn func()) {
	if frames == 0 {
		fn()
		return
	}
	atDepth(frames-1, fn)
}

// At some of these depths the stack of a new goroutine grows during the call.
func TestAnswersWhileTheStackGrows(t *testing.T) {
	vethtest.New(t, 1)
	ns, err := netns.Get()
	must(t, err)
	defer ns.Close()
	for frames := range 1200 {
		answer := make(chan string)
		go func() {
			runtime.LockOSThread() // never unlocked: the thread ends with this goroutine
			driver, err := "", netns.Set(ns)
			if err == nil {
				atDepth(frames, func() { driver, err = DriverName(vethtest.A) })
			}
			answer <- fmt.Sprint(driver, " ", err)
		}()
		if got := <-answer; got != "veth <nil>" {
			t.Fatalf("below %d frames the answer is %q", frames, got)
		}
	}
}

func TestFeatures(t *testing.T) {
	vethtest.New(t, 4)
	for _, on := range []bool{true, false} {
		must(t, SetFeatures(vethtest.A, map[string]bool{"rx-gro": on, "rx-checksum": !on}))
		all, err := Features(vethtest.A)
		if all["rx-gro"].Active != on || all["rx-checksum"].Active == on {
			t.Errorf("want rx-gro %v: %v, %v", on, all, err)
		}
	}
	if SetFeatures(vethtest.A, map[string]bool{"rx-colour": true}) == nil {
		t.Error("it sets a feature that no kernel has")
	}
	other, err := library.NewEthtool()
	must(t, err)
	defer other.Close()
	want, err := other.FeaturesWithState(vethtest.A)
	must(t, err)
	if got, err := Features(vethtest.A); !maps.Equal(got, want) {
		t.Errorf("the features are %v, %v; the library reads %v", got, err, want)
	}
}

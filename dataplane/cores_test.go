package dataplane

import (
	"reflect"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func TestCoreLists(t *testing.T) {
	for _, c := range []struct {
		list  string
		cores []int
	}{
		{"", nil}, {"0", []int{0}}, {"0-2,5", []int{0, 1, 2, 5}}, {"3,7-8", []int{3, 7, 8}},
	} {
		got, err := ParseCores(c.list)
		if err != nil || !reflect.DeepEqual(got, c.cores) {
			t.Errorf("%q: %v, %v", c.list, got, err)
		}
		if text := FormatCores(c.cores); text != c.list {
			t.Errorf("%v is written %q, want %q", c.cores, text, c.list)
		}
	}
	for _, list := range []string{"x", "1-", "-1", "3-2", "0-99999", "1,,2", "0-1-2"} {
		if got, err := ParseCores(list); err == nil {
			t.Errorf("%q was read as %v", list, got)
		}
	}
}

func TestCores(t *testing.T) {
	cores, err := Cores()
	if err != nil {
		t.Fatal(err)
	}
	if len(cores.Allowed) == 0 {
		t.Fatal("no core is allowed")
	}
	for _, core := range cores.Isolated {
		if checkCore(core) != nil {
			t.Errorf("core %d is isolated and not allowed", core)
		}
	}
	cores.Allowed[0] = -7
	if again, _ := Cores(); again.Allowed[0] == -7 {
		t.Error("Cores returned its own slice, not a copy")
	}
}

func TestIsolatedCoresAreAllowed(t *testing.T) {
	set := CoreSet{Allowed: []int{0, 2}}
	set.addIsolated([]int{1, 2, 3}, func(core int) bool { return core != 3 })
	if want := (CoreSet{Allowed: []int{0, 1, 2}, Isolated: []int{1, 2}}); !reflect.DeepEqual(set,
		want) {
		t.Errorf("%+v, want %+v", set, want)
	}
	var before, after unix.CPUSet
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.SchedGetaffinity(0, &before); err != nil {
		t.Fatal(err)
	}
	if !canPin(coresAtStart.Allowed[0], &before) {
		t.Error("an allowed core is refused")
	}
	if canPin(maxCores-1, &before) {
		t.Error("a core that does not exist is allowed")
	}
	if err := unix.SchedGetaffinity(0, &after); err != nil || after != before {
		t.Errorf("canPin left the thread on other cores (%v)", err)
	}
}

// GOMAXPROCS returns to the last value that the program has set.
func TestProcsAreGivenBack(t *testing.T) {
	own := int(procsHeld.Load()) + 1
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(own))
	for _, want := range []int{own, own + 9} {
		HoldProc()
		HoldProc()
		if want != own {
			runtime.GOMAXPROCS(want)
		}
		ReleaseProc()
		ReleaseProc()
		if got := runtime.GOMAXPROCS(0); got != want {
			t.Errorf("GOMAXPROCS is %d, want %d", got, want)
		}
	}
}

func TestEachLoopHoldsAProc(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	held := int(procsHeld.Load())
	HoldProc()
	HoldProc()
	if got := runtime.GOMAXPROCS(0); got != held+3 {
		t.Errorf("two more loops: GOMAXPROCS is %d, want %d", got, held+3)
	}
	if !spareProc() {
		t.Error("no spare P")
	}
	runtime.GOMAXPROCS(held + 2)
	if spareProc() {
		t.Error("a spare P although the loops hold all")
	}
	ReleaseProc()
	ReleaseProc()
	if got := int(procsHeld.Load()); got != held {
		t.Errorf("%d held, want %d", got, held)
	}
}

package dataplane

import (
	"reflect"
	"runtime"
	"testing"
	"testing/fstest"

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
	set.addIsolated([]int{1, 2, 3}, []int{0, 1, 2, 4})
	if want := (CoreSet{Allowed: []int{0, 1, 2}, Isolated: []int{1, 2}}); !reflect.DeepEqual(set,
		want) {
		t.Errorf("%+v, want %+v", set, want)
	}
}

func TestWhichCoresAreIsolated(t *testing.T) {
	for _, c := range []struct{ name, isolcpus, tickless, ofInit, want string }{
		{"a plain machine", "", "(null)", "0-7", ""},
		{"isolcpus", "2-3", "3", "0-1,4-7", "2-3"},
		{"tuned's cpu-partitioning", "", "2-7", "0-1", "2-7"},
		{"the same with no_balance_cores", "6-7", "2-7", "0-1", "2-7"},
		{"no tick, but other threads", "", "1-7", "0-7", ""},
		{"a narrow affinity alone", "", "", "0-1", ""},
	} {
		var ofInit unix.CPUSet
		cores, _ := ParseCores(c.ofInit)
		for _, core := range cores {
			ofInit.Set(core)
		}
		got, err := isolatedCores(fstest.MapFS{"isolated": {Data: []byte(c.isolcpus + "\n")},
			"nohz_full": {Data: []byte(c.tickless + "\n")}}, &ofInit)
		if err != nil || FormatCores(got) != c.want {
			t.Errorf("%s: %v, %v, want %s", c.name, got, err, c.want)
		}
	}
}

// The kernel decides whether a loop may have a core. The inherited affinity does not.
func TestCoreBeyondTheAffinity(t *testing.T) {
	all := coresAtStart.Allowed
	if len(all) < 2 {
		t.Skip("needs two cores")
	}
	defer func() { coresAtStart.Allowed = all }()
	coresAtStart.Allowed = all[:1]
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	restore, err := pinThread(all[0], false)
	if err != nil {
		t.Fatal(err)
	}
	defer restore()
	err = checkCore(all[1])
	if err != nil {
		t.Error(err)
	}
	if checkCore(maxCores-1) == nil {
		t.Error("a core that does not exist is allowed")
	}
	var after unix.CPUSet
	err = unix.SchedGetaffinity(0, &after)
	if err != nil || !reflect.DeepEqual(coresIn(&after), all[:1]) {
		t.Errorf("the check left the thread on the cores %v (%v)", coresIn(&after), err)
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

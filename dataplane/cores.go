package dataplane

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// NoCore, as LoopConfig.Core, leaves the loop's thread wherever the kernel puts it.
const NoCore = -1

// maxCores is the capacity of unix.CPUSet, and bounds core numbers.
const maxCores = 1024

// CoreSet lists the cores available to loops, in ascending order.
type CoreSet struct {
	Allowed  []int // those of the process's affinity, and the isolated ones of its cpuset
	Isolated []int // of those, the ones that other threads stay off: by isolcpus, or by tuned
}

// coresAtStart is read before any loop sets its CPU affinity, because a loop may run on the main
// thread.
var coresAtStart, coresAtStartErr = readCores()

// Cores returns the cores that are meant for this process. A loop may also be pinned to any other
// of PinnableCores.
func Cores() (CoreSet, error) {
	if coresAtStartErr != nil {
		return CoreSet{}, coresAtStartErr
	}
	return CoreSet{Allowed: slices.Clone(coresAtStart.Allowed),
		Isolated: slices.Clone(coresAtStart.Isolated)}, nil
}

func readCores() (CoreSet, error) {
	var mask unix.CPUSet
	if err := unix.SchedGetaffinity(0, &mask); err != nil {
		return CoreSet{}, fmt.Errorf(
			"cannot read which cores this process may use (sched_getaffinity): %w", err)
	}
	var ofInit unix.CPUSet
	if unix.SchedGetaffinity(1, &ofInit) != nil {
		ofInit.Fill() // no core counts as partitioned
	}
	isolated, err := isolatedCores(os.DirFS(cpuDir), &ofInit)
	if err != nil {
		return CoreSet{}, fmt.Errorf("cannot read which cores are isolated, in %s: %w", cpuDir, err)
	}
	set := CoreSet{Allowed: coresIn(&mask)}
	if len(isolated) > 0 {
		set.addIsolated(isolated, PinnableCores())
	}
	return set, nil
}

const cpuDir = "/sys/devices/system/cpu"

// isolatedCores returns the cores of isolcpus, and the partitioned ones. tuned's profile
// cpu-partitioning does without isolcpus: it stops the tick of its cores (nohz_full), and takes
// them out of the affinity of process 1, which all others inherit.
func isolatedCores(sysfs fs.FS, ofInit *unix.CPUSet) ([]int, error) {
	text, err := fs.ReadFile(sysfs, "isolated")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	cores, err := ParseCores(strings.TrimSpace(string(text)))
	if err != nil {
		return nil, err
	}
	text, _ = fs.ReadFile(sysfs, "nohz_full")                  // not every kernel has it
	tickless, _ := ParseCores(strings.TrimSpace(string(text))) // some write "(null)" for none
	cores = append(cores, slices.DeleteFunc(tickless, ofInit.IsSet)...)
	slices.Sort(cores)
	return slices.Compact(cores), nil
}

// addIsolated adds the isolated cores that the process can use. They are missing from the affinity
// that it inherits.
func (s *CoreSet) addIsolated(isolated, pinnable []int) {
	for _, core := range isolated {
		if slices.Contains(pinnable, core) {
			s.Isolated = append(s.Isolated, core)
		}
	}
	s.Allowed = append(s.Allowed, s.Isolated...)
	slices.Sort(s.Allowed)
	s.Allowed = slices.Compact(s.Allowed)
}

// PinnableCores asks the kernel which cores a thread of this process may be pinned to: the online
// ones of its cpuset, whatever affinity it has inherited. It returns none if the kernel refuses.
func PinnableCores() []int {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	placement.Lock() // placeOthers must not see the wider affinity
	defer placement.Unlock()
	var former, all, granted unix.CPUSet
	if unix.SchedGetaffinity(0, &former) != nil {
		return nil
	}
	all.Fill()
	if unix.SchedSetaffinity(0, &all) != nil { // the kernel drops the cores that it forbids
		return nil
	}
	defer func() { _ = unix.SchedSetaffinity(0, &former) }() // fails only if the cpuset has changed
	if unix.SchedGetaffinity(0, &granted) != nil {
		return nil
	}
	return coresIn(&granted)
}

func coresIn(mask *unix.CPUSet) (cores []int) {
	for core := range maxCores {
		if mask.IsSet(core) {
			cores = append(cores, core)
		}
	}
	return cores
}

// checkCore returns an error unless a loop may be pinned to core.
func checkCore(core int) error {
	if core == NoCore || slices.Contains(coresAtStart.Allowed, core) {
		return nil
	}
	pinnable := PinnableCores()
	if !slices.Contains(pinnable, core) {
		return fmt.Errorf("core %d is not among the cores that this process may use (%s): "+
			"choose one of those, or -1 for none", core, FormatCores(pinnable))
	}
	return nil
}

// ParseCores parses the kernel's notation for a set of cores, such as "0-2,5"
// (Documentation/admin-guide/cputopology.rst), and returns them in ascending order.
func ParseCores(list string) ([]int, error) {
	if list == "" {
		return nil, nil
	}
	var cores []int
	for part := range strings.SplitSeq(list, ",") {
		low, high, isRange := strings.Cut(part, "-")
		if !isRange {
			high = low
		}
		first, errFirst := strconv.Atoi(low)
		last, errLast := strconv.Atoi(high)
		if errFirst != nil || errLast != nil {
			return nil, fmt.Errorf("core list %q: %q is not a core", list, part)
		}
		if first < 0 || last < first || last >= maxCores {
			return nil, fmt.Errorf("core list %q: %q is not a range within 0-%d", list,
				part, maxCores-1)
		}
		for core := first; core <= last; core++ {
			cores = append(cores, core)
		}
	}
	slices.Sort(cores)
	return slices.Compact(cores), nil
}

// FormatCores is the inverse of ParseCores. cores must be in ascending order.
func FormatCores(cores []int) string {
	var b strings.Builder
	for i := 0; i < len(cores); {
		last := i
		for last+1 < len(cores) && cores[last+1] == cores[last]+1 {
			last++
		}
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(strconv.Itoa(cores[i]))
		if last > i {
			fmt.Fprintf(&b, "-%d", cores[last])
		}
		i = last + 1
	}
	return b.String()
}

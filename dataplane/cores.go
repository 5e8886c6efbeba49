package dataplane

import (
	"errors"
	"fmt"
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
	Allowed  []int // this process may use them
	Isolated []int // of those, the ones that the kernel keeps other threads off (isolcpus)
}

// coresAtStart is read before any loop sets its CPU affinity, because a loop may run on the main
// thread.
var coresAtStart, coresAtStartErr = readCores()

// Cores returns the cores that loops of this process can be pinned to.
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
	var set CoreSet
	for core := range maxCores {
		if mask.IsSet(core) {
			set.Allowed = append(set.Allowed, core)
		}
	}
	text, err := os.ReadFile("/sys/devices/system/cpu/isolated")
	if errors.Is(err, os.ErrNotExist) {
		return set, nil
	}
	if err != nil {
		return CoreSet{}, fmt.Errorf("cannot read which cores are isolated: %w", err)
	}
	isolated, err := ParseCores(strings.TrimSpace(string(text)))
	if err != nil {
		return CoreSet{}, fmt.Errorf("/sys/devices/system/cpu/isolated: %w", err)
	}
	set.addIsolated(isolated, func(core int) bool { return canPin(core, &mask) })
	return set, nil
}

// addIsolated adds the isolated cores that the process can use. isolcpus takes them out of the
// affinity that a process starts with, but a thread may still be pinned to one unless a cpuset
// forbids it.
func (s *CoreSet) addIsolated(isolated []int, canPin func(core int) bool) {
	for _, core := range isolated {
		if !slices.Contains(s.Allowed, core) {
			if !canPin(core) {
				continue
			}
			s.Allowed = append(s.Allowed, core)
		}
		s.Isolated = append(s.Isolated, core)
	}
	slices.Sort(s.Allowed)
}

// canPin tries to pin the calling thread to a core, and then restores its affinity.
func canPin(core int, former *unix.CPUSet) bool {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var wanted unix.CPUSet
	wanted.Set(core)
	if unix.SchedSetaffinity(0, &wanted) != nil {
		return false
	}
	return unix.SchedSetaffinity(0, former) == nil
}

// checkCore returns an error unless a loop may be pinned to core.
func checkCore(core int) error {
	if core == NoCore {
		return nil
	}
	if coresAtStartErr != nil {
		return coresAtStartErr
	}
	if !slices.Contains(coresAtStart.Allowed, core) {
		return fmt.Errorf("core %d is not among the cores that this process may use (%s): "+
			"choose one of those, or -1 for none", core, FormatCores(coresAtStart.Allowed))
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

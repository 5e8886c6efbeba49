package scenario

import (
	"errors"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// coreSet is the cores that all systems of a comparison run on.
type coreSet struct {
	cores       []int
	name, title string // suffixes for its scenarios
}

// coreSets returns the sets of cores to compare on, of those that this process runs on.
func coreSets() ([]coreSet, error) {
	var mask unix.CPUSet
	if err := unix.SchedGetaffinity(0, &mask); err != nil {
		return nil, fmt.Errorf("read which cores this process may use: %w", err)
	}
	var cores []int
	for core := 0; len(cores) < mask.Count(); core++ {
		if mask.IsSet(core) {
			cores = append(cores, core)
		}
	}
	return coreSetsOf(cores), nil
}

// coreSetsOf returns the set of all cores. If there are enough for three replicas and a client, it
// adds a set of only the first two.
func coreSetsOf(cores []int) []coreSet {
	const loops = 4
	sets := []coreSet{{cores: cores, title: fmt.Sprintf(", on %d core(s)", len(cores))}}
	if len(cores) >= loops {
		sets = append(sets, coreSet{cores[:2], "-two-cores", ", all on 2 cores"})
	}
	return sets
}

// confine keeps this process on the cores, and so all that it starts, until restore is called.
func (s *coreSet) confine() (restore func() error, err error) {
	var former, mask unix.CPUSet
	if err := unix.SchedGetaffinity(0, &former); err != nil {
		return nil, fmt.Errorf("read which cores this process may use: %w", err)
	}
	for _, core := range s.cores {
		mask.Set(core)
	}
	return func() error { return setAffinity(&former) }, setAffinity(&mask)
}

// setAffinity sets the cores of all threads. A new thread inherits those of its parent, so it
// repeats until it finds no thread to change.
func setAffinity(mask *unix.CPUSet) error {
	for changed := true; changed; {
		changed = false
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return fmt.Errorf("list the threads of this process: %w", err)
		}
		for _, t := range threads {
			var has, got unix.CPUSet
			id, _ := strconv.Atoi(t.Name())
			err := errors.Join(unix.SchedGetaffinity(id, &has), unix.SchedSetaffinity(id, mask),
				unix.SchedGetaffinity(id, &got))
			if err != nil && !errors.Is(err, unix.ESRCH) { // the thread has ended
				return fmt.Errorf("choose the cores of thread %d: %w", id, err)
			}
			changed = changed || has != got
		}
	}
	return nil
}

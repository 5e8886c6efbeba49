// Package topology chooses the cores of loops for the demo and the benchmarks. Read describes a
// machine's cores, and Choose puts them into the order in which loops take them. Spinners
// finds the processes that have taken a core already.
package topology

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"

	"golang.org/x/sys/unix"

	_ "wirepaxos/internal/linuxonly"
)

// NoNode is the NUMA node of a NIC that has none, such as a veth.
const NoNode = -1

// Core is a logical CPU.
type Core struct {
	ID       int
	Physical int  // the lowest ID among the hyper-threads of its physical core
	Node     int  // NUMA node
	Isolated bool // by isolcpus or by tuned: only threads that are pinned to it run there
}

// Machine is a set of cores.
type Machine []Core

// CoreSet has the fields of dataplane.CoreSet, which lies in a layer above this package.
type CoreSet = struct{ Allowed, Isolated []int }

// Sysfs is the directory in which the kernel describes the cores.
const Sysfs = "/sys/devices/system/cpu"

// Read describes the allowed cores. It assumes node 0 and no sibling where sysfs does not say.
func Read(sysfs fs.FS, set CoreSet) (m Machine) {
	for _, id := range set.Allowed {
		c := Core{ID: id, Physical: id, Isolated: slices.Contains(set.Isolated, id)}
		siblings, _ := fs.ReadFile(sysfs, fmt.Sprintf("cpu%d/topology/thread_siblings_list", id))
		_, _ = fmt.Sscanf(string(siblings), "%d", &c.Physical)
		nodes, _ := fs.Glob(sysfs, fmt.Sprintf("cpu%d/node[0-9]*", id)) // the pattern is valid
		for _, node := range nodes {
			_, _ = fmt.Sscanf(path.Base(node), "node%d", &c.Node)
		}
		m = append(m, c)
	}
	return m
}

// affinityAtStart is read before a loop or a benchmark changes it.
var affinityAtStart = func() (mask unix.CPUSet) {
	_ = unix.SchedGetaffinity(0, &mask) // if it fails, so does dataplane.Cores
	return mask
}()

// Usable takes the results of dataplane.Cores, and returns the cores that this process may give to
// loops: none after an error. Unlike runtime.NumCPU it counts isolated cores. Tests replace it.
var Usable = func(set CoreSet, _ error) Machine {
	return Read(os.DirFS(Sysfs), set).within(&affinityAtStart)
}

// within honours taskset. An affinity has isolated cores only if the user has named them, and the
// other isolated cores may then belong to another program.
func (m Machine) within(affinity *unix.CPUSet) Machine {
	if !slices.ContainsFunc(m, func(c Core) bool { return c.Isolated && affinity.IsSet(c.ID) }) {
		return m
	}
	return m.Only(func(c Core) bool { return affinity.IsSet(c.ID) })
}

// Only returns the cores that match.
func (m Machine) Only(match func(Core) bool) Machine {
	return slices.DeleteFunc(slices.Clone(m), func(c Core) bool { return !match(c) })
}

// Prefer returns the cores that match, or all if none does.
func (m Machine) Prefer(match func(Core) bool) Machine {
	if !slices.ContainsFunc(m, match) {
		return m
	}
	return m.Only(match)
}

// Housekeeping returns the cores for unpinned threads and interrupts: those that are not isolated,
// if there are any.
func (m Machine) Housekeeping() Machine {
	return m.Prefer(func(c Core) bool { return !c.Isolated })
}

// IDs returns the numbers of the cores.
func (m Machine) IDs() (ids []int) {
	for _, c := range m {
		ids = append(ids, c.ID)
	}
	return ids
}

// Choose returns all cores, the best for a loop first: n loops take the first n. nicNode is the
// NUMA node of their NIC, or NoNode.
func Choose(m Machine, nicNode int) (ids []int) {
	busy, home := map[int]bool{}, NoNode // physical cores with a loop; the last loop's node
	for len(m) > 0 {
		// Each line decides only among the cores that the lines above it have left.
		best := m.Prefer(func(c Core) bool { return c.Isolated }).
			Prefer(func(c Core) bool { return c.ID != 0 }). // it has most of the kernel's own work
			Prefer(func(c Core) bool { return c.Node == nicNode }).
			Prefer(func(c Core) bool { return !busy[c.Physical] }).
			Prefer(func(c Core) bool { return c.Physical != 0 }).
			Prefer(func(c Core) bool { return c.Node == home }).
			largestNode()[0]
		ids, busy[best.Physical], home = append(ids, best.ID), true, best.Node
		m = m.Only(func(c Core) bool { return c != best })
	}
	return ids
}

// largestNode returns the cores of the NUMA node that has the most. Loops that fit on one node
// pass their frames through one cache.
func (m Machine) largestNode() Machine {
	count, largest := map[int]int{}, NoNode
	for _, c := range m {
		count[c.Node]++
		if count[c.Node] > count[largest] {
			largest = c.Node
		}
	}
	return m.Only(func(c Core) bool { return c.Node == largest })
}

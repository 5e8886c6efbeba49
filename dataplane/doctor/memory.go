package doctor

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/afxdp"
)

func (e *exam) memory() {
	if e.need.usesAFXDP() || e.need.LockMemory {
		e.lockedMemory()
	}
	e.transparentHugepages()
	if e.need.usesAFXDP() {
		e.hugepages()
	}
}

// umems returns each queue's UMEM size in bytes. With no queues configured, it assumes one.
func (e *exam) umems() (all []int) {
	for i := range e.need.NICs {
		all = append(all, afxdp.DefaultCells*e.cell(&e.need.NICs[i]))
	}
	if len(all) == 0 {
		all = append(all, afxdp.DefaultCells*e.need.cell())
	}
	return all
}

// cell returns the UMEM chunk size that a port would use on the NIC.
func (e *exam) cell(n *NIC) int {
	asked := e.need.cellFor(n)
	if n.Interface == "" {
		return asked
	}
	i := e.look(n.Interface)
	if i.err != nil {
		return asked
	}
	mode := cmp.Or(n.Mode, afxdp.ModeAuto)
	if i.needsPageChunks() && e.takesPageChunks(mode) {
		return afxdp.LargeCell
	}
	return afxdp.CellFor(mode, asked, i.MTU, i.RxStep)
}

// takesPageChunks reports whether a port in this mode doubles its UMEM for a driver's zero-copy.
func (e *exam) takesPageChunks(mode string) bool {
	if mode != afxdp.ModeAuto {
		return mode == afxdp.ModeZeroCopy
	}
	limit, _ := e.limit("Max locked memory")
	have, _ := e.capabilities()
	mayLockAll := have&(1<<unix.CAP_IPC_LOCK) != 0 || limit == math.MaxUint64
	return mayLockAll && !e.need.HugePages
}

// lockedMemory compares the limit with the UMEM of all queues: the kernel counts for the user, not
// for the process.
func (e *exam) lockedMemory() {
	const what = "locked memory"
	const fix = "ulimit -l unlimited (systemd: LimitMEMLOCK=infinity), or CAP_IPC_LOCK"
	umem := uint64(0)
	for _, bytes := range e.umems() {
		umem += uint64(bytes)
	}
	limit, ok := e.limit("Max locked memory")
	have, _ := e.capabilities()
	switch {
	case have&(1<<unix.CAP_IPC_LOCK) != 0:
		e.green(what, "no limit: CAP_IPC_LOCK")
	case !ok:
		e.yellow(what, "the limit is unknown", "mount /proc: mount -t proc proc /proc")
	case limit < umem && e.need.usesAFXDP():
		e.red(what, fmt.Sprintf("%d KiB may be locked, and the UMEM needs %d", limit>>10, umem>>10),
			fix)
	case limit == math.MaxUint64:
		e.green(what, "no limit")
	case e.need.LockMemory:
		e.red(what, fmt.Sprintf("%d KiB may be locked, and a process has more", limit>>10), fix)
	default:
		e.green(what, fmt.Sprintf("up to %d KiB", limit>>10))
	}
}

// limit returns a soft limit of this process (proc(5), /proc/pid/limits), math.MaxUint64 for none.
func (e *exam) limit(name string) (n uint64, ok bool) {
	limits, _ := e.read("/proc/self/limits")
	_, rest, _ := strings.Cut(limits, name)
	soft, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
	if soft == "unlimited" {
		return math.MaxUint64, true
	}
	n, err := strconv.ParseUint(soft, 10, 64)
	return n, err == nil
}

// transparentHugepages checks THP, which dataplane.PopulateMemory requests for the value rings.
func (e *exam) transparentHugepages() {
	const what, path = "transparent hugepages", "/sys/kernel/mm/transparent_hugepage/enabled"
	text, ok := e.read(path)
	_, chosen, _ := strings.Cut(text, "[")
	chosen, _, _ = strings.Cut(chosen, "]")
	switch {
	case !ok:
		e.yellow(what, "this kernel has none: values in small pages cost TLB misses",
			"boot a kernel with CONFIG_TRANSPARENT_HUGEPAGE")
	case chosen == "never":
		e.yellow(what, "off: values in small pages cost TLB misses", "echo madvise > "+path)
	default:
		e.green(what, chosen+": processes ask for them")
	}
}

// hugepages checks the reserved hugepages. The UMEM needs them if the cluster file says so.
func (e *exam) hugepages() {
	const what, dir = "hugepages", "/sys/kernel/mm/hugepages/hugepages-2048kB"
	reserved := cmp.Or(e.reservedHugepages(), "none")
	needed := int64(0)
	for _, bytes := range e.umems() {
		needed += int64((bytes + afxdp.HugepageSize - 1) / afxdp.HugepageSize)
	}
	e.require("/sys/kernel/mm")
	total, ok := e.number(dir + "/nr_hugepages")
	free, _ := e.number(dir + "/free_hugepages")
	switch {
	case !e.need.HugePages:
		e.green(what, "reserved: "+reserved+"; not needed")
	case !ok:
		e.red(what, "this kernel has none of 2 MiB",
			"boot a kernel with CONFIG_HUGETLBFS, or hugepages = \"auto\" in the cluster file")
	case free < needed:
		e.red(what, fmt.Sprintf("reserved: %s; the UMEM needs %d of 2 MiB", reserved, needed),
			fmt.Sprintf("echo %d > %s/nr_hugepages", total+needed-free, dir))
	default:
		e.green(what, fmt.Sprintf("reserved: %s; the UMEM needs %d", reserved, needed))
	}
}

// reservedHugepages lists the reserved hugepages of all sizes.
func (e *exam) reservedHugepages() string {
	var sizes []string
	for _, dir := range e.glob("/sys/kernel/mm/hugepages/hugepages-*kB") {
		total, _ := e.number(dir + "/nr_hugepages")
		free, _ := e.number(dir + "/free_hugepages")
		var kib int
		if n, _ := fmt.Sscanf(filepath.Base(dir), "hugepages-%dkB", &kib); n == 1 && total > 0 {
			sizes = append(sizes, fmt.Sprintf("%d of %d MiB, %d free", total, kib>>10, free))
		}
	}
	return strings.Join(sizes, "; ")
}

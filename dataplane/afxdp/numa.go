package afxdp

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/netdev"
)

// UMEM and rings should lie on the NUMA node of the loop's core, which touches them for every
// packet. The kernel allocates the UMEM when it is mapped and the rings when their sizes are set,
// on the node that the calling thread's policy names
// (Documentation/admin-guide/mm/numa_memory_policy.rst). So the policy is set around both.

// anyNode says that the node is unknown, or that the machine has only one.
const anyNode = -1

// wantedNode returns the NUMA node of the first core, or the device's node if cores is empty. root
// is "/" except in tests.
func wantedNode(root string, cores []int, device int) int {
	text, _ := netdev.ReadText(filepath.Join(root, "sys/devices/system/node/online"))
	if nodes, err := dataplane.ParseCores(text); err != nil || len(nodes) < 2 {
		return anyNode
	}
	if len(cores) == 0 {
		return device
	}
	found, _ := filepath.Glob(fmt.Sprintf("%s/sys/devices/system/cpu/cpu%d/node[0-9]*",
		root, cores[0]))
	if len(found) == 0 {
		return anyNode
	}
	node, err := strconv.Atoi(strings.TrimPrefix(filepath.Base(found[0]), "node"))
	if err != nil {
		return anyNode
	}
	return node
}

// onNode calls do with the thread's memory policy set to prefer a NUMA node. If the kernel refuses
// the policy, do runs without it.
func onNode(node int, do func()) {
	if node == anyNode || node >= maxNodes {
		do()
		return
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	mode, mask, err := memoryPolicy()
	if err == nil {
		var wanted unix.CPUSet
		wanted.Set(node)
		if unix.SetMemPolicy(unix.MPOL_PREFERRED, &wanted) == nil {
			defer func() { _ = unix.SetMemPolicy(mode, &mask) }() // it was valid before
		}
	}
	do()
}

const (
	severalNodes = -2
	maxNodes     = 1024 // bits of the sets that the kernel reads
)

// nodeOfMemory returns the node that memory lies on, severalNodes, or anyNode if the kernel does
// not say. It looks at one byte in 64 KiB.
func nodeOfMemory(memory []byte) int {
	const stride = 64 << 10
	found := anyNode
	for at := 0; at < len(memory); at += stride {
		node, err := nodeOfByte(memory, at)
		switch {
		case err != nil:
			return anyNode
		case found == anyNode:
			found = node
		case node != found:
			return severalNodes
		}
	}
	return found
}

// nodeText formats what nodeOfMemory returns for dataplane.Info.
func nodeText(node int) string {
	switch node {
	case anyNode:
		return ""
	case severalNodes:
		return "several"
	}
	return strconv.Itoa(node)
}

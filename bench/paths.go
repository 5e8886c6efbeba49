package bench

import (
	"slices"
	"strings"
)

// A transport does not say which way frames took. Processes of one machine talk through shared
// memory or the kernel's loopback, and the nodes of one process call each other.

const memoryTransport = "mem"

// pathsText says how the node's frames reached it: "NIC 40 %, shared memory 60 %".
func (n *Node) pathsText() string {
	a := n.Activity
	loopback := a.Loopback
	if n.Setup.Interface == "lo" {
		loopback = a.Frames
	}
	direct := a.Frames - min(a.Frames, a.Slow+a.Shared+loopback)
	if a.NIC == nil { // an older release does not tell the NIC from shared memory
		direct = 0
	}
	var parts []string
	add := func(path string, frames uint64) {
		switch share := shareOf(frames, a.Frames); {
		case frames == 0:
		case frames >= a.Frames:
			parts = append(parts, path)
		case share < 0.01:
			parts = append(parts, path+" <1 %")
		default:
			parts = append(parts, path+" "+percent(share))
		}
	}
	add("NIC", direct)
	add("slow path", a.Slow)
	add("shared memory", a.Shared)
	add("loopback", loopback)
	if a.Forwarded > 0 {
		parts = append(parts, "it forwarded "+percent(shareOf(a.Forwarded, a.Frames)))
	}
	if parts == nil {
		return "-"
	}
	return strings.Join(parts, ", ")
}

// sharedMemory finds a node with a NIC that got frames through shared memory.
func sharedMemory(n *Node, _ []Node) (float64, string) {
	if n.Activity == nil || n.Setup.Transport == memoryTransport {
		return 0, ""
	}
	share := shareOf(n.Activity.Shared, n.Activity.Frames)
	return share, percent(share) + " of its frames"
}

// usedSharedMemory reports whether frames took shared memory in place of the run's transport.
func (r *Report) usedSharedMemory() bool {
	if r.Transport == memoryTransport {
		return false
	}
	isRing := func(s SocketUse) bool { return s.Transport == memoryTransport }
	gotFrames := func(n Node) bool { return n.Activity != nil && n.Activity.Shared > 0 }
	return slices.ContainsFunc(r.Sockets, isRing) || slices.ContainsFunc(r.Nodes, gotFrames)
}

// transportText names what carried the frames: "afxdp and shared memory".
func transportText(transport string, usedSharedMemory bool) string {
	if usedSharedMemory {
		return transport + " and shared memory"
	}
	return transport
}

// sharedLoops returns a sentence about the nodes that run in one process, if there are any.
func sharedLoops(runs []surveyed) []string {
	var names []string
	for _, r := range runs {
		for _, n := range r.nodes {
			if strings.Contains(n.Name, " + ") {
				names = addNew(names, n.Name)
			}
		}
	}
	if names == nil {
		return nil
	}
	return []string{"These nodes shared one loop, so their messages to each other crossed no " +
		"network: " + strings.Join(names, "; ") + "."}
}

package nic

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"

	"wirepaxos/dataplane/netdev"
)

// Process is a process that has AF_XDP sockets.
type Process struct {
	PID     int    `json:"pid"`
	Command string `json:"command"`
}

func (p Process) String() string { return fmt.Sprintf("%s (pid %d)", p.Command, p.PID) }

// Holder says which process has an AF_XDP socket on a queue.
type Holder struct {
	Queue int `json:"queue"`
	// Empty if the process is not visible from here, or is just ending.
	Processes []Process `json:"processes"`
	// The kernel does not say which process it is, only that it is one of these.
	Candidate bool `json:"candidate"`
}

// Who names the processes, or returns "" if none is visible.
func (h *Holder) Who() string {
	var names []string
	for _, p := range h.Processes {
		names = append(names, p.String())
	}
	text := strings.Join(names, ", ")
	if h.Candidate && len(names) > 1 {
		text = "one of " + text
	}
	return text
}

// Holders returns the processes with AF_XDP sockets on an interface's queues in [0, queues). The
// result is exact with CONFIG_XDP_SOCKETS_DIAG. Other kernels report only which queues are bound;
// the candidates are then all processes of this network namespace that have AF_XDP sockets.
func Holders(index, queues int) ([]Holder, error) {
	sockets, err := netlink.SocketDiagXDP()
	if err == nil || errors.Is(err, netlink.ErrDumpInterrupted) {
		return exactHolders(index, sockets), nil
	}
	held, err := netdev.HeldQueues(index, queues)
	if err == nil && len(held) == 0 && netdev.TellsHeld() {
		return nil, nil
	}
	const untold = "who holds which queue: this kernel does not say " +
		"(6.15 does, or CONFIG_XDP_SOCKETS_DIAG)"
	candidates := processesWithRings(nil)
	switch {
	case len(held) > 0:
	case len(candidates) > 0:
		return nil, fmt.Errorf("%s; %s has AF_XDP sockets", untold, candidates[0])
	case os.Geteuid() != 0: // other users' processes are not visible
		return nil, errors.New(untold)
	}
	var all []Holder
	for _, q := range held {
		all = append(all, Holder{Queue: q, Processes: candidates, Candidate: true})
	}
	return all, nil
}

func exactHolders(index int, sockets []*netlink.XDPDiagInfoResp) []Holder {
	var all []Holder
	for _, s := range sockets {
		if s.XDPInfo != nil && int(s.XDPInfo.Ifindex) == index {
			all = append(all, Holder{Queue: int(s.XDPInfo.QueueID),
				Processes: processesWithRings(&s.XDPDiagMsg.Ino)})
		}
	}
	slices.SortFunc(all, func(a, b Holder) int { return a.Queue - b.Queue })
	return all
}

// processesWithRings returns the processes of this network namespace that have mapped the rings of
// the AF_XDP socket with that inode, or of any.
func processesWithRings(inode *uint32) []Process {
	all := []Process{}
	for pid, sockets := range socketsByProcess() {
		if inode == nil || slices.Contains(sockets, formatNumber(*inode)) {
			command, _ := netdev.ReadText(fmt.Sprintf("/proc/%d/comm", pid))
			all = append(all, Process{PID: pid, Command: command})
		}
	}
	slices.SortFunc(all, func(a, b Process) int { return a.PID - b.PID })
	return all
}

// hasOtherSockets reports whether this network namespace has an AF_XDP socket besides the caller's.
// If this process has any sockets, one of them is taken to be the caller's.
func hasOtherSockets() bool {
	byProcess := socketsByProcess()
	distinct := map[string]bool{} // a child shares its parent's until it runs another program
	for _, sockets := range byProcess {
		for _, inode := range sockets {
			distinct[inode] = true
		}
	}
	own := min(len(byProcess[os.Getpid()]), 1)
	return len(distinct) > own
}

// socketsByProcess returns the inodes of AF_XDP sockets by PID, for the visible processes of this
// network namespace that have any.
func socketsByProcess() map[int][]string {
	here, err := os.Readlink("/proc/thread-self/ns/net")
	if err != nil {
		return nil
	}
	folders, _ := filepath.Glob("/proc/[0-9]*") // fails only for a malformed pattern
	all := map[int][]string{}
	for _, folder := range folders {
		pid, _ := strconv.Atoi(filepath.Base(folder)) // digits only
		there, err := os.Readlink(filepath.Join(folder, "ns/net"))
		// Threads of this process may have entered other namespaces than its first one.
		isHere := there == here || pid == os.Getpid()
		if err != nil || !isHere {
			continue
		}
		maps, _ := os.ReadFile(filepath.Join(folder, "maps")) // none if it has just ended
		if sockets := socketsWithRings(string(maps)); len(sockets) > 0 {
			all[pid] = sockets
		}
	}
	return all
}

// socketsWithRings returns the inodes of the sockets whose fill ring /proc/PID/maps lists. No other
// socket has a mapping at that offset (XDP_UMEM_PGOFF_FILL_RING, linux/if_xdp.h).
func socketsWithRings(maps string) (inodes []string) {
	for line := range strings.Lines(maps) {
		fields := strings.Fields(line)
		if len(fields) >= 6 && strings.HasPrefix(fields[5], "socket:[") &&
			strings.TrimLeft(fields[2], "0") == "100000000" {
			inodes = append(inodes, fields[4])
		}
	}
	return inodes
}

package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/sys"
)

// capability is one of capabilities(7).
type capability struct {
	name  string
	bit   uint
	why   string
	grade func(n *Need) Grade // severity if it is missing

	forProgram bool // not needed if the process opens the XDP program through its bpffs pins
}

// capabilities are those that a process may need.
var capabilities = []capability{
	{"CAP_NET_RAW", unix.CAP_NET_RAW, "AF_XDP sockets", ifAFXDP, false},
	{"CAP_NET_ADMIN", unix.CAP_NET_ADMIN, "attaching an XDP program", ifAFXDP, true},
	{"CAP_BPF", unix.CAP_BPF, "loading an XDP program", ifAFXDP, true},
	{"CAP_SYS_ADMIN", unix.CAP_SYS_ADMIN, "joining the XDP program of another process on the NIC",
		func(n *Need) Grade { return gradeIf(n.sharesNIC() || n.Bare, Yellow) }, true},
	{"CAP_IPC_LOCK", unix.CAP_IPC_LOCK, "locked memory beyond the limit",
		func(n *Need) Grade { return gradeIf(n.LockMemory, Red) }, false},
	{"CAP_SYS_NICE", unix.CAP_SYS_NICE, "priority over others on a core (--nice, --fifo)",
		func(n *Need) Grade { return max(gradeIf(n.FIFO, Red), gradeIf(n.Nice < 0, Yellow)) },
		false},
}

func ifAFXDP(n *Need) Grade { return gradeIf(n.usesAFXDP(), Red) }

func gradeIf(needed bool, g Grade) Grade {
	if needed {
		return g
	}
	return Green
}

// joinsByPins reports whether `wirepaxos nic attach --user` has prepared all NICs for this process.
func (e *exam) joinsByPins() bool {
	return len(e.need.NICs) > 0 && !slices.ContainsFunc(e.need.NICs, func(n NIC) bool {
		i := e.look(n.Interface)
		return i.err != nil || i.Program == nil || !i.Program.ByPins
	})
}

// attachFor returns the command with which root lets this process join the program on an interface.
func (e *exam) attachFor(name string) string {
	return fmt.Sprintf("once as root: wirepaxos nic attach %s --user %s", name, e.from.User) +
		sys.PinsAdvice()
}

// privileges checks the capabilities of this process, and tries what AF_XDP needs.
func (e *exam) privileges() {
	have, known := e.capabilities()
	if !known {
		e.yellow("capabilities", "unknown", "mount /proc: mount -t proc proc /proc")
	}
	var needed []string
	missing, joins := false, e.joinsByPins()
	grade := func(c *capability) Grade {
		return gradeIf(!c.forProgram || !joins, c.grade(e.need))
	}
	for _, c := range capabilities {
		if grade(&c) > Green {
			needed = append(needed, c.name)
		}
	}
	for _, c := range capabilities {
		grade := grade(&c)
		if !known || grade == Green || e.allows(have, c.bit, grade) {
			continue
		}
		missing = true
		fix := fmt.Sprintf("run as root, or: setcap %s+ep %s",
			strings.ToLower(strings.Join(needed, ",")), e.from.Program)
		if c.forProgram && len(e.need.NICs) > 0 {
			fix = "run as root, or " + e.attachFor(e.need.NICs[0].Interface)
		}
		e.add(grade, c.name, "missing: "+c.why, fix)
	}
	if known && !missing {
		e.green("capabilities", cmp.Or(strings.Join(needed, ", "), "none is needed"))
	}
	if !e.need.usesAFXDP() {
		return
	}
	for _, a := range e.from.Try(!joins) {
		switch {
		case a.Err == nil:
			e.green(a.What, "tried, and it works")
		case errors.Is(a.Err, errNotTried):
			e.unknown(a.What, a.Err.Error(), "no action is needed; to try it, run doctor as root")
		default:
			e.red(a.What, "tried, and refused: "+a.Err.Error(), a.Mend)
		}
	}
}

// allows reports whether the process has a capability or an equivalent privilege.
func (e *exam) allows(have uint64, capability uint, missing Grade) bool {
	has := func(bit uint) bool { return have&(1<<bit) != 0 }
	switch {
	case has(capability):
		return true
	case capability == unix.CAP_BPF:
		return has(unix.CAP_SYS_ADMIN)
	case capability == unix.CAP_SYS_NICE && missing == Yellow: // getrlimit(2), RLIMIT_NICE
		limit, ok := e.limit("Max nice priority")
		return ok && limit >= uint64(20-e.need.Nice)
	}
	return false
}

func (e *exam) capabilities() (mask uint64, ok bool) {
	status, _ := e.read("/proc/self/status")
	_, text, _ := strings.Cut(status, "CapEff:")
	text, _, _ = strings.Cut(text, "\n")
	mask, err := strconv.ParseUint(strings.TrimSpace(text), 16, 64)
	return mask, err == nil
}

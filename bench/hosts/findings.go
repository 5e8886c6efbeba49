package hosts

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/doctor"
	"wirepaxos/paxos"
)

// A finding is what may cost speed on a host: a yellow line of the doctor, or a refused setting.

// examine returns the doctor's lines of a grade.
func (a *agent) examine(grade doctor.Grade, t *tuning) []doctor.Line {
	name := a.need.Interface
	n := &doctor.Need{AFXDP: a.need.AFXDP, LogDir: a.need.LogDir, Nice: dataplane.UsualNice}
	if t.Core != dataplane.NoCore {
		n.Loops = []doctor.Loop{{Name: "the loop", Core: t.Core, Interface: name, Spins: t.Spins}}
	}
	if n.AFXDP {
		n.NICs = []doctor.NIC{{Name: "the loop", Interface: name, MTU: paxos.MinMTU,
			EtherType: t.Frames.EtherType, UDP: t.Frames.UDPPort != 0, Port: t.Frames.UDPPort}}
	}
	if !n.AFXDP {
		n.UDPInterfaces = []string{name}
	}
	lines := doctor.Examine(n, doctor.ThisMachine()).Lines
	return slices.DeleteFunc(lines, func(l doctor.Line) bool {
		steers := grade == doctor.Yellow && l.What == name+" steering" // each set-up does that
		return l.Grade != grade || steers
	})
}

// findingOf returns a line of the doctor, with the fixes that the user can apply.
func findingOf(l doctor.Line) string {
	text, fix := l.What+": "+l.Text, fitFix(l.Mend)
	if fix == "" {
		return text
	}
	for _, program := range []string{"ethtool", "ip"} {
		_, err := exec.LookPath(program)
		if err != nil && slices.Contains(strings.Fields(fix), program) {
			fix += fmt.Sprintf(" (install %s first)", program)
		}
	}
	return text + ". Fix: " + fix
}

// fixes reports whether the measurement itself will apply the fix of a line.
func (t *tuning) fixes(l doctor.Line) bool {
	var queues int
	_, rest, _ := strings.Cut(l.Mend, "--queues ")
	_, _ = fmt.Sscan(rest, &queues) // it stays 0 if the fix names none
	if t.Queues > 0 && t.Queues <= queues {
		return true
	}
	names := func(flag string) bool { return strings.Contains(l.Mend, flag) }
	return names("--coalesce-usecs") || names("--defer-hard-irqs") || names("--dma-latency")
}

// isChange reports whether a line of package nic announces a change.
func isChange(line string) bool { return strings.Contains(line, " -> ") }

// refusals returns the lines of package nic that tell of neither a change nor a setting that was
// right already. The settings that the driver lacks share one line.
func (a *agent) refusals(layers ...*layer) (findings []string) {
	prefix := a.need.Interface + ": "
	var missing []string
	for _, l := range layers {
		for _, line := range l.lines {
			setting, isMissing := strings.CutSuffix(line, " is skipped: the driver does not have it")
			switch {
			case isMissing:
				missing = appendNew(missing, strings.TrimPrefix(setting, prefix))
			case !isChange(line) && !strings.Contains(line, " already"):
				findings = appendNew(findings, fitText(line))
			}
		}
	}
	if missing != nil {
		findings = append(findings, prefix+"the driver has no setting "+strings.Join(missing, ", "))
	}
	return findings
}

// appendNew appends the lines that a list does not have yet.
func appendNew(list []string, lines ...string) []string {
	for _, line := range lines {
		if !slices.Contains(list, line) {
			list = append(list, line)
		}
	}
	return list
}

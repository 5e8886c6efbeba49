package statustext

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"wirepaxos/paxos/control"
)

// PrintMembers prints what a proposer knows of each acceptor, a line for each.
func PrintMembers(to io.Writer, m *control.MembersAnswer) {
	leads := "which leads"
	if !m.Leads {
		leads = "which does not lead"
	}
	fmt.Fprintf(to, "epoch %d, as node %d says, %s\n", m.Epoch, m.Node, leads)
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	for _, one := range m.Acceptors {
		name := strings.TrimSpace(fmt.Sprint("acceptor ", one.ID, " ", one.Address))
		fmt.Fprintf(w, "%s\t%v\n", name, &one)
	}
	w.Flush()
	if m.MayFail != nil {
		fmt.Fprintln(to, mayFailText(*m.MayFail))
	}
	if m.Change != "" {
		fmt.Fprintf(to, "node %d %s\n", m.Node, m.Change)
	}
	if !m.Leads {
		fmt.Fprintln(to, "No leader answers, so this list may be out of date, also by changes "+
			"from before a restart. `wirepaxos admin status` says whether there is a quorum.")
	}
}

func mayFailText(machines int) string {
	switch machines {
	case 0:
		return "no more machines may fail"
	case 1:
		return "1 more machine may fail"
	}
	return fmt.Sprintf("%d more machines may fail", machines)
}

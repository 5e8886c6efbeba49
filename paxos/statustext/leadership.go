package statustext

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"wirepaxos/paxos/control"
)

// groupColumn returns a function that gives an answer's group prefix, or "" if there is one group.
func groupColumn(answers []control.ProcessAnswer) func(a *control.ProcessAnswer) string {
	groups := map[uint16]bool{}
	for _, a := range answers {
		if a.Status != nil {
			groups[a.Status.Group] = true
		}
	}
	return func(a *control.ProcessAnswer) string {
		if len(groups) < 2 {
			return ""
		}
		return fmt.Sprintf("group %d: ", a.Status.Group)
	}
}

// PrintLeadership prints who leads and why, as each process sees it.
func PrintLeadership(to io.Writer, answers []control.ProcessAnswer) {
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	group := groupColumn(answers)
	for _, a := range answers {
		if a.Status == nil {
			fmt.Fprintln(w, a.Error)
			continue
		}
		for _, p := range a.Status.Proposers {
			fmt.Fprintf(w, "%sproposer %d\t%s\tfor %v\t%s%s\n", group(&a), p.ID, proposerState(&p),
				control.Span(p.SinceS), p.Why, timeoutInForce(&p))
		}
		for _, c := range a.Status.Acceptors {
			fmt.Fprintf(w, "%sacceptor %d\t%s\n", group(&a), c.ID, hears(&c))
		}
	}
	w.Flush()
	for _, a := range answers {
		if a.Status == nil {
			continue
		}
		for _, p := range a.Status.Proposers {
			if p.Leads {
				fmt.Fprintf(to, "\n%s%v\n", group(&a), p.Members)
			}
			if p.Leads && p.Members.MayFail != nil {
				fmt.Fprintf(to, "%s%s\n", group(&a), mayFailText(*p.Members.MayFail))
			}
			printChanges(to, group(&a), &p)
		}
		for _, t := range a.Status.Trouble {
			fmt.Fprintf(to, "\n%strouble: %s\n", group(&a), t)
		}
		for _, c := range a.Status.Acceptors {
			if c.Why != "" && !slices.Contains(a.Status.Trouble, c.Silence()) {
				fmt.Fprintf(to, "\n%s%s\n", group(&a), c.Silence())
			}
		}
	}
}

// proposerState describes a proposer's state.
func proposerState(p *control.ProposerStatus) string {
	switch {
	case p.Leads && p.HandoverTo != 0:
		return fmt.Sprintf("leads by ballot %s and hands over to node %d", p.Ballot, p.HandoverTo)
	case p.Leads && p.Members.Change != "":
		return fmt.Sprintf("leads by ballot %s and %s", p.Ballot, p.Members.Change)
	case p.Leads:
		return "leads by ballot " + p.Ballot
	case p.Leader != 0:
		return fmt.Sprintf("follows node %d, ballot %s", p.Leader, p.Ballot)
	}
	return "knows no leader"
}

// timeoutInForce names the leader timeout, unless the process is of a release that does not report
// it.
func timeoutInForce(p *control.ProposerStatus) string {
	if p.LeaderTimeoutS == 0 {
		return ""
	}
	return fmt.Sprintf("; leader timeout %v", control.Span(p.LeaderTimeoutS))
}

func hears(a *control.AcceptorStatus) string {
	switch {
	case !a.Votes:
		return "does not vote"
	case a.HeardS == 0:
		return fmt.Sprintf("promised %s, heard no leader yet", a.Promised)
	}
	return fmt.Sprintf("promised %s, heard the leader by ballot %s %v ago", a.Promised, a.Hears,
		control.Span(a.HeardS))
}

func printChanges(to io.Writer, group string, p *control.ProposerStatus) {
	fmt.Fprintf(to, "\n%schanges of leadership as proposer %d saw them:\n", group, p.ID)
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	for _, c := range p.Changes {
		who := fmt.Sprintf("node %d leads by ballot %s", c.Leader, c.Ballot)
		if c.Leader == 0 {
			who = "nobody leads"
		}
		fmt.Fprintf(w, "  %v ago\t%s\t%s\n", control.Span(c.AgoS), who, c.Why)
	}
	w.Flush()
}

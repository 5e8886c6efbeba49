package control

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"text/tabwriter"
	"time"

	"wirepaxos/internal/printable"
	"wirepaxos/paxos"
)

// ProcessAnswer is what one process answered.
type ProcessAnswer struct {
	Socket string  `json:"socket"`
	Error  string  `json:"error,omitempty"`
	Status *Status `json:"status,omitempty"`
}

// AskProcesses asks all processes concurrently, for a consistent view. There is an answer for each
// group of a process. Control characters in its texts are escaped.
func AskProcesses(sockets []string, group uint16) []ProcessAnswer {
	answers := make([][]ProcessAnswer, len(sockets))
	var asking sync.WaitGroup
	for i, socket := range sockets {
		asking.Go(func() {
			all, err := AskAll[*Status](socket, ForGroup("status", group))
			if err != nil {
				answers[i] = []ProcessAnswer{{Socket: socket, Error: printable.Line(err.Error())}}
				return
			}
			printable.Fields(&all)
			for _, s := range all {
				answers[i] = append(answers[i], ProcessAnswer{Socket: socket, Status: s})
			}
		})
	}
	asking.Wait()
	return slices.Concat(answers...)
}

// groupColumn returns a function that gives an answer's group prefix, or "" if there is one group.
func groupColumn(answers []ProcessAnswer) func(a *ProcessAnswer) string {
	groups := map[uint16]bool{}
	for _, a := range answers {
		if a.Status != nil {
			groups[a.Status.Group] = true
		}
	}
	return func(a *ProcessAnswer) string {
		if len(groups) < 2 {
			return ""
		}
		return fmt.Sprintf("group %d: ", a.Status.Group)
	}
}

// PrintLeadership prints who leads and why, as each process sees it.
func PrintLeadership(to io.Writer, answers []ProcessAnswer) {
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	group := groupColumn(answers)
	for _, a := range answers {
		if a.Status == nil {
			fmt.Fprintln(w, a.Error)
			continue
		}
		for _, p := range a.Status.Proposers {
			fmt.Fprintf(w, "%sproposer %d\t%s\tfor %v\t%s%s\n", group(&a), p.ID, proposerState(&p),
				Span(p.SinceS), p.Why, timeoutInForce(&p))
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
func proposerState(p *ProposerStatus) string {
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
func timeoutInForce(p *ProposerStatus) string {
	if p.LeaderTimeoutS == 0 {
		return ""
	}
	return fmt.Sprintf("; leader timeout %v", Span(p.LeaderTimeoutS))
}

func hears(a *AcceptorStatus) string {
	switch {
	case !a.Votes:
		return "does not vote"
	case a.HeardS == 0:
		return fmt.Sprintf("promised %s, heard no leader yet", a.Promised)
	}
	return fmt.Sprintf("promised %s, heard the leader by ballot %s %v ago", a.Promised, a.Hears,
		Span(a.HeardS))
}

func printChanges(to io.Writer, group string, p *ProposerStatus) {
	fmt.Fprintf(to, "\n%schanges of leadership as proposer %d saw them:\n", group, p.ID)
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	for _, c := range p.Changes {
		who := fmt.Sprintf("node %d leads by ballot %s", c.Leader, c.Ballot)
		if c.Leader == 0 {
			who = "nobody leads"
		}
		fmt.Fprintf(w, "  %v ago\t%s\t%s\n", Span(c.AgoS), who, c.Why)
	}
	w.Flush()
}

// Span converts seconds to a duration that is rounded for display.
func Span(s float64) time.Duration {
	d := time.Duration(s * float64(time.Second))
	switch {
	case d >= time.Minute:
		return d.Round(time.Second)
	case d >= time.Second:
		return d.Round(10 * time.Millisecond)
	case d >= time.Millisecond:
		return d.Round(10 * time.Microsecond)
	}
	return d.Round(time.Microsecond)
}

// Handover is the outcome of a leadership transfer.
type Handover struct {
	From   paxos.NodeID `json:"from"`
	To     paxos.NodeID `json:"to"`
	Ballot string       `json:"ballot"` // by which the new leader leads
	TookMs float64      `json:"took_ms"`
}

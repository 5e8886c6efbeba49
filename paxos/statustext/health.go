package statustext

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

// PrintHealth prints the verdict, the members and the warnings of each group that the answers are
// of, and returns the worst verdict.
func PrintHealth(to io.Writer, answers []control.ProcessAnswer) (worst control.Verdict) {
	groups := byGroup(answers)
	for i, group := range groups {
		if i > 0 {
			fmt.Fprintln(to)
		}
		if s := group[0].Status; s != nil && len(groups) > 1 {
			fmt.Fprintf(to, "cluster %s, group %d\n", s.Cluster, s.Group)
		}
		worst = worse(worst, printGroup(to, group))
	}
	return worst
}

// worse is max, except that a group that is down is not hidden by one that is unknown.
func worse(a, b control.Verdict) control.Verdict {
	if a == control.Down || b == control.Down {
		return control.Down
	}
	return max(a, b)
}

// byGroup sorts answers by cluster and group. Each process that did not answer stands alone, last.
func byGroup(answers []control.ProcessAnswer) [][]control.ProcessAnswer {
	var groups, silent [][]control.ProcessAnswer
	for _, a := range answers {
		i := slices.IndexFunc(groups, func(g []control.ProcessAnswer) bool {
			s := g[0].Status
			return a.Status != nil && s.Cluster == a.Status.Cluster && s.Group == a.Status.Group
		})
		switch {
		case a.Status == nil:
			silent = append(silent, []control.ProcessAnswer{a})
		case i < 0:
			groups = append(groups, []control.ProcessAnswer{a})
		default:
			groups[i] = append(groups[i], a)
		}
	}
	return append(groups, silent...)
}

// printGroup prints the answers of one group. The table is that of the process with the worst
// verdict.
func printGroup(to io.Writer, group []control.ProcessAnswer) control.Verdict {
	verdict, headline := control.Judge(group)
	worst := slices.IndexFunc(group, func(a control.ProcessAnswer) bool {
		own, text := control.Judge([]control.ProcessAnswer{a})
		return text != "" && own == verdict
	})
	if worst < 0 {
		printUnknown(to, group)
		return control.Unknown
	}
	s := group[worst].Status
	fmt.Fprintf(to, "%v: %s\n", verdict, headline)
	if !s.Health.IsExcluded() {
		fmt.Fprintln(to)
		printMembers(to, s.Health)
		fmt.Fprintf(to, "\n%s\n", redundancy(s.Health))
	}
	notes := slices.Clone(s.Health.Causes)
	for _, a := range group {
		notes = append(notes, ownTrouble(a.Status)...)
	}
	if len(notes) == 0 && verdict != control.Well {
		notes = s.Unready
	}
	for _, m := range s.Health.Members {
		if m.Role == "spare" && verdict == control.Well && s.Health.MayFail == 0 {
			notes = append(notes, fmt.Sprintf("node %d is a spare: once it runs, `admin members "+
				"add %[1]d` makes it a voter", m.ID))
		}
	}
	for _, a := range group {
		if why := a.Status.Quiet.Why; why != "" {
			notes = append(notes, why)
		}
	}
	for i, note := range notes {
		if !slices.Contains(notes[:i], note) {
			printNote(to, note)
		}
	}
	return verdict
}

// printUnknown prints what is known of processes that have no verdict.
func printUnknown(to io.Writer, group []control.ProcessAnswer) {
	switch s := group[0].Status; {
	case s == nil:
		text := group[0].Error
		if _, waits, ok := strings.Cut(text, "starting: "); ok {
			text = "the node is starting: " + waits
		}
		fmt.Fprintln(to, "unknown:", text)
	case s.Stalled != nil:
		fmt.Fprintln(to, "unknown: a command keeps this node from hearing the others")
		for _, note := range s.Trouble {
			printNote(to, note)
		}
	default:
		fmt.Fprint(to, "unknown: this process is a client, or of a release without verdicts\n\n")
		PrintLeadership(to, group)
	}
}

// ownTrouble returns the warnings that are not effects of the state of a member.
func ownTrouble(s *control.Status) []string {
	return slices.DeleteFunc(slices.Clone(s.Trouble),
		func(text string) bool { return slices.Contains(s.Effects, text) })
}

func redundancy(h *control.ClusterHealth) string {
	text := fmt.Sprintf("%d of %d voters answer and vote, and a quorum is %d", h.Working, h.Voters,
		paxos.Quorum(h.Voters))
	switch h.Verdict {
	case control.Down:
		return text + "."
	case control.Well: // scripts wait for these words, as MembersStatus has them
		var ids []string
		for _, m := range h.Members {
			if m.Votes {
				ids = append(ids, fmt.Sprint(m.ID))
			}
		}
		text = fmt.Sprintf("The acceptors %s vote, and a quorum is %d", strings.Join(ids, ", "),
			paxos.Quorum(h.Voters))
	}
	text += ": " + mayFailText(h.MayFail) + "."
	if h.Scarce != "" {
		text += fmt.Sprintf(" The quorum would survive more failures, but too few %s run.",
			h.Scarce)
	}
	return text
}

func printMembers(to io.Writer, h *control.ClusterHealth) {
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "node\taddress\trole\tstate\theard\tbehind\tversion")
	for _, m := range h.Members {
		heard, behind := "never", "-"
		switch {
		case m.Local:
			heard = "here"
		case m.HeardS >= 1:
			heard = fmt.Sprint(control.Span(m.HeardS).Round(time.Second), " ago")
		case m.Heard:
			heard = "now"
		}
		if m.Learns {
			behind = fmt.Sprint(m.Behind)
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t%s\t%s\n", m.ID, cmp.Or(m.Address, "-"), m.Role,
			m.State, heard, behind,
			cmp.Or(commitOfVersion.ReplaceAllString(m.Version, "+$1"), "-"))
	}
	w.Flush()
}

// commitOfVersion matches the time and the commit in the version of a build between releases.
var commitOfVersion = regexp.MustCompile(`\+\d{14}\.([0-9a-f]{7}).*`)

func printNote(to io.Writer, text string) { fmt.Fprintf(to, "\n- %s\n", text) }

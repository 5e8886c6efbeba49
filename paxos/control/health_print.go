package control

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
)

// PrintHealth prints the verdict, the members and the warnings of each group that the answers are
// of, and returns the worst verdict.
func PrintHealth(to io.Writer, answers []ProcessAnswer) (worst Verdict) {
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
func worse(a, b Verdict) Verdict {
	if a == Down || b == Down {
		return Down
	}
	return max(a, b)
}

// byGroup sorts answers by cluster and group. Each process that did not answer stands alone, last.
func byGroup(answers []ProcessAnswer) [][]ProcessAnswer {
	var groups, silent [][]ProcessAnswer
	for _, a := range answers {
		i := slices.IndexFunc(groups, func(g []ProcessAnswer) bool {
			s := g[0].Status
			return a.Status != nil && s.Cluster == a.Status.Cluster && s.Group == a.Status.Group
		})
		switch {
		case a.Status == nil:
			silent = append(silent, []ProcessAnswer{a})
		case i < 0:
			groups = append(groups, []ProcessAnswer{a})
		default:
			groups[i] = append(groups[i], a)
		}
	}
	return append(groups, silent...)
}

// Judge returns the verdict that PrintHealth gives the answers of one group, and the sentence that
// follows it. The sentence is "" if the verdict is Unknown.
func Judge(group []ProcessAnswer) (Verdict, string) {
	s := worstStatus(group)
	if s == nil {
		return Unknown, ""
	}
	return s.verdict(), s.headlineAmong(group)
}

// worstStatus returns the status with the worst verdict, or nil if none has one.
func worstStatus(group []ProcessAnswer) (s *Status) {
	for _, a := range group {
		if o := a.Status; o != nil && o.Health != nil && (s == nil || o.verdict() > s.verdict()) {
			s = o
		}
	}
	return s
}

// printGroup prints the answers of one group. The table is that of the process with the worst
// verdict.
func printGroup(to io.Writer, group []ProcessAnswer) Verdict {
	s := worstStatus(group)
	if s == nil {
		printUnknown(to, group)
		return Unknown
	}
	fmt.Fprintf(to, "%v: %s\n", s.verdict(), s.headlineAmong(group))
	if !s.Health.isExcluded() {
		fmt.Fprintln(to)
		s.Health.printMembers(to)
		fmt.Fprintf(to, "\n%s\n", s.Health.redundancy())
	}
	notes := slices.Clone(s.Health.Causes)
	for _, a := range group {
		notes = append(notes, a.Status.ownTrouble()...)
	}
	if len(notes) == 0 && s.verdict() != Well {
		notes = s.Unready
	}
	for _, m := range s.Health.Members {
		if m.Role == "spare" && s.verdict() == Well && s.Health.MayFail == 0 {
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
	return s.verdict()
}

// printUnknown prints what is known of processes that have no verdict.
func printUnknown(to io.Writer, group []ProcessAnswer) {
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

// verdict is that of Health, but never Well while the process itself is not ready. A spare acceptor
// never is.
func (s *Status) verdict() Verdict {
	isSpare := func(m MemberHealth) bool { return m.Local && m.Role == "spare" }
	if s.Health.Verdict == Well && len(s.Unready) > 0 &&
		!slices.ContainsFunc(s.Health.Members, isSpare) {
		return Degraded
	}
	return s.Health.Verdict
}

// ownTrouble returns the warnings that are not effects of the state of a member.
func (s *Status) ownTrouble() []string {
	return slices.DeleteFunc(slices.Clone(s.Trouble),
		func(text string) bool { return slices.Contains(s.Effects, text) })
}

func (s *Status) headline() string {
	h := s.Health
	switch {
	case s.verdict() == Well:
		return fmt.Sprintf("the cluster serves, node %d leads, and all voters are ok", h.Leader)
	case s.verdict() == Degraded:
		return fmt.Sprintf("the cluster serves, and node %d leads", h.Leader)
	case h.isExcluded():
		return "this node is not a part of the cluster, and serves nothing"
	case h.Working < paxos.Quorum(h.Voters):
		return "there is no quorum, and clients get no answer"
	case h.Leader == 0:
		return "nobody leads, and clients get no answer"
	}
	return fmt.Sprintf("node %d leads, but clients get no answer here", h.Leader)
}

// headlineAmong is headline for the worst status of a group. A node that is cut off must not speak
// for a cluster in which others serve.
func (s *Status) headlineAmong(group []ProcessAnswer) string {
	serves := func(a ProcessAnswer) bool {
		o := a.Status
		return o != nil && o.Health != nil && (o.verdict() == Well || o.verdict() == Degraded)
	}
	if s.verdict() != Down || !slices.ContainsFunc(group, serves) {
		return s.headline()
	}
	for _, m := range s.Health.Members {
		if m.Local {
			return fmt.Sprintf("node %d cannot serve, but others do. It says: %s", m.ID,
				s.headline())
		}
	}
	return s.headline()
}

// isExcluded reports whether the node that answers is no member, and so hears none.
func (h *ClusterHealth) isExcluded() bool {
	return slices.ContainsFunc(h.Members,
		func(m MemberHealth) bool { return m.Local && m.State == "excluded" })
}

func (h *ClusterHealth) redundancy() string {
	text := fmt.Sprintf("%d of %d voters answer and vote, and a quorum is %d", h.Working, h.Voters,
		paxos.Quorum(h.Voters))
	switch h.Verdict {
	case Down:
		return text + "."
	case Well: // scripts wait for these words, as MembersStatus has them
		var ids []string
		for _, m := range h.Members {
			if m.Votes {
				ids = append(ids, fmt.Sprint(m.ID))
			}
		}
		text = fmt.Sprintf("The acceptors %s vote, and a quorum is %d", strings.Join(ids, ", "),
			paxos.Quorum(h.Voters))
	}
	return text + ": " + mayFailText(h.MayFail) + "."
}

func (h *ClusterHealth) printMembers(to io.Writer) {
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "node\taddress\trole\tstate\theard\tbehind\tversion")
	for _, m := range h.Members {
		heard, behind := "never", "-"
		switch {
		case m.Local:
			heard = "here"
		case m.HeardS >= 1:
			heard = fmt.Sprint(Span(m.HeardS).Round(time.Second), " ago")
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

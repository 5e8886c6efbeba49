// Package screen is the live display of `admin watch`. It asks its sources once for each refresh.
package screen

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"wirepaxos/internal/wait"
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/watch"
)

// Screen shows Sources once a second.
type Screen struct {
	Sources *watch.Sources
	Output  io.Writer
	Once    bool // print once and return
	JSON    bool // print the Clusters instead, a line each time
	// Draw gets each picture of a screen that is refreshed, in place of Output. It may be nil.
	Draw interface{ Show(picture string) }
}

// ECMA-48 control sequences. The screen is overwritten in place, so that it does not flicker.
const (
	home      = "\x1b[H"
	clearLine = "\x1b[K\n"
	clearRest = "\x1b[J"
)

// Run refreshes the screen until ctx ends. It reports whether all processes answered last.
func (s *Screen) Run(ctx context.Context) (whole bool, err error) {
	earlier := s.Sources.Ask(ctx)
	whole = !slices.ContainsFunc(earlier,
		func(a control.ProcessAnswer) bool { return a.Status == nil })
	for {
		if wait.Sleep(ctx, time.Second) != nil { // rates need two answers
			return whole, nil
		}
		now := s.Sources.Ask(ctx)
		if ctx.Err() != nil {
			return whole, nil
		}
		clusters := Clusters(earlier, now)
		earlier, whole = now, clusters[0].Cluster != ""
		if err := s.print(clusters); err != nil || s.Once {
			return whole, err
		}
	}
}

func (s *Screen) print(clusters []*Cluster) error {
	if s.JSON {
		return json.NewEncoder(s.Output).Encode(clusters)
	}
	var b strings.Builder
	for _, c := range clusters {
		c.text(&b)
	}
	text := b.String()
	if !s.Once && s.Draw != nil {
		s.Draw.Show(text)
		return nil
	}
	if !s.Once {
		text = home + strings.ReplaceAll(text, "\n", clearLine) + clearRest
	}
	_, err := io.WriteString(s.Output, text)
	return err
}

// text renders the cluster, the verdict and the health warnings first.
func (c *Cluster) text(b *strings.Builder) {
	if c.Cluster != "" {
		fmt.Fprintf(b, "cluster %s, group %d\n", c.Cluster, c.Group)
	}
	if c.Headline != "" {
		fmt.Fprintf(b, "%v: %s\n", c.Verdict, c.Headline)
	}
	for _, t := range c.Trouble {
		fmt.Fprintf(b, "! %s: %s\n", c.nameOf(t.Sources), t.Text)
	}
	b.WriteByte('\n')
	if c.Cluster == "" {
		return
	}
	c.writeLeader(b)
	c.writeNodes(b)
	if len(c.Loops) > 0 {
		c.writeLoops(b)
	}
	if len(c.Links) > 0 {
		c.writeLinks(b)
	}
}

func (c *Cluster) writeLeader(b *strings.Builder) {
	if c.Leader == 0 {
		b.WriteString("none of these processes leads\n\n")
		return
	}
	fmt.Fprintf(b, "node %d leads by ballot %s for %v, %d of %d acceptors vote\n", c.Leader,
		c.Ballot, control.Span(c.SinceS), c.Voting, c.Members)
	fmt.Fprintf(b, "%.0f values/s", c.Values)
	if c.Commit != nil {
		fmt.Fprintf(b, ", commit latency: mean %v, 99%% below %v", control.Span(c.Commit.MeanS),
			control.Span(max(c.Commit.P99BelowS, 1e-6)))
	}
	b.WriteString("\n\n")
}

// newTable returns a writer for rows of right-aligned cells, each of which ends with a tab. The
// process follows as free text, so that a narrow terminal cuts only its name.
func newTable(b *strings.Builder) *tabwriter.Writer {
	return tabwriter.NewWriter(b, 0, 0, 1, ' ', tabwriter.AlignRight)
}

func (c *Cluster) writeNodes(b *strings.Builder) {
	w := newTable(b)
	fmt.Fprintln(w, "node\trole\tstate\tinstance\tbehind\tper s\tbusy\tcores\tdrops\t process")
	for _, n := range c.Nodes {
		fmt.Fprintf(w, "%d\t%s\t%s\t%d\t%s\t%s\t%.0f%%\t%.2f\t%s\t %s\n", n.ID, n.Role, n.State,
			n.At, brief(float64(n.Behind)), brief(n.Rate), 100*n.BusyTime, n.Cores, brief(n.Drops),
			short(n.Source))
	}
	w.Flush()
	b.WriteByte('\n')
}

func (c *Cluster) writeLinks(b *strings.Builder) {
	w := newTable(b)
	fmt.Fprintln(w, "from\tto\tlink\trtt\tmin rtt\twindow\tflight\tqueued\tloss\tmtu\t process")
	for _, l := range c.Links {
		fault, _ := l.Fault()
		state := cmp.Or(fault, choose(l.Narrow, "narrow", choose(l.Acks, "ok", "no acks")))
		fmt.Fprintf(w, "%d\t%d\t%s\t%v\t%v\t%s\t%s\t%s\t%.1f%%\t%d\t %s\n",
			c.firstNodeOf(l.Source), l.Node, state,
			control.Span(float64(l.RTTNs)/1e9), control.Span(float64(l.MinRTTNs)/1e9),
			brief(float64(l.Window)), brief(float64(l.InFlight)), brief(float64(l.Queued)),
			100*l.Loss, l.MTU, short(l.Source))
	}
	w.Flush()
	b.WriteByte('\n')
}

// nodesOf returns the ids of the nodes of some processes, ascending.
func (c *Cluster) nodesOf(sources ...string) (ids []paxos.NodeID) {
	for _, n := range c.Nodes {
		if slices.Contains(sources, n.Source) {
			ids = append(ids, n.ID)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// nameOf names processes by their nodes: "nodes 1, 2, 3". One that does not answer has none, and
// goes by its socket.
func (c *Cluster) nameOf(sources []string) string {
	switch ids := c.nodesOf(sources...); len(ids) {
	case 0:
		names := make([]string, len(sources))
		for i, source := range sources {
			names[i] = short(source)
		}
		return strings.Join(names, ", ")
	case 1:
		return fmt.Sprint("node ", ids[0])
	default:
		return "nodes " + joinIDs(ids, ", ")
	}
}

func joinIDs(ids []paxos.NodeID, separator string) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", separator)
}

// firstNodeOf returns the lowest node id of a process.
func (c *Cluster) firstNodeOf(source string) paxos.NodeID {
	for _, n := range c.Nodes {
		if n.Source == source {
			return n.ID
		}
	}
	return 0
}

// brief writes a count in at most five columns: 99999, 100k, 1235k, 12M.
func brief(n float64) string {
	if n < 99_999.5 {
		return fmt.Sprintf("%.0f", n)
	}
	prefixes := "kMGTPE"
	for n /= 1000; n >= 9999.5; n /= 1000 {
		prefixes = prefixes[1:]
	}
	return fmt.Sprintf("%.0f%c", n, prefixes[0])
}

// hashOfSocket matches the end of a default socket's name.
var hashOfSocket = regexp.MustCompile(`-[0-9a-f]{6}\.sock$`)

// short returns the part of a source that differs between processes: the packaged systemd units
// have sockets like /run/wirepaxos/node-1/control.
func short(source string) string {
	if dir, ok := strings.CutSuffix(source, "/control"); ok {
		source = dir
	}
	return hashOfSocket.ReplaceAllString(filepath.Base(source), "")
}

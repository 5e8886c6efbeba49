package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/screen"
	"wirepaxos/cmd/internal/sockets"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/host"
	"wirepaxos/paxos/watch"
)

// withFinderHelp adds to a command's description how it finds its node.
func withFinderHelp(long string) string {
	summary, details, _ := strings.Cut(long, usage.More)
	return summary + "\n\nWithout a SOCKET it asks the node that runs on this machine." +
		usage.More + details + `

If several nodes run here, the command lists them, and --id chooses one. Root
finds those of all users. Default sockets are found, and those in /run/wirepaxos.
If a node has another --control socket, name it.`
}

// finder gives a command the sockets to ask.
type finder struct {
	id      uint16
	command *cobra.Command
	quiet   bool // it lists no nodes, since the caller will try again
}

// addFinder adds --id to a command.
func addFinder(c *cobra.Command) *finder {
	f := &finder{command: c}
	c.Flags().Uint16Var(&f.id, "id", 0, "node to ask, if several run on this machine")
	usage.OnlyFromCommandLine(c, "id") // the variable is for the node, and may be any of its ids
	c.Long = withFinderHelp(cmp.Or(c.Long, c.Short+"."))
	return f
}

// sources returns the named sockets and URLs, or else the socket of the local node.
func (f *finder) sources(named []string) ([]string, error) {
	if len(named) > 0 && f.id != 0 {
		return nil, fmt.Errorf("--id %d and %s both name the node to ask: leave one out", f.id,
			named[0])
	}
	if len(named) > 0 {
		return named, nil
	}
	paths, others := f.ownSockets()
	if len(paths) == 0 && len(others) > 0 {
		other, _ := sockets.Describe(others[0])
		return nil, control.Failed("no node of %s runs on this machine, only one of %s: to ask "+
			"that one, use its own program, or name its socket %s", program, other, others[0])
	}
	if len(paths) == 0 {
		return nil, errNoNode()
	}
	if len(paths) == 1 && f.id == 0 {
		return paths, nil
	}
	return f.choose(describe(paths))
}

// ownSockets returns the local sockets, and apart from them those of the other program if that has
// this command too. Otherwise a command for a store that is down would go to another cluster.
func (f *finder) ownSockets() (own, others []string) {
	shared := sharedCommand.MatchString(
		strings.Replace(f.command.CommandPath(), program, "wirepaxos", 1))
	for _, path := range sockets.Find() {
		if owner, _ := sockets.Describe(path); shared && owner != "" && owner != program {
			others = append(others, path)
		} else {
			own = append(own, path)
		}
	}
	return own, others
}

// sockets is sources for a command that cannot use a URL.
func (f *finder) sockets(named []string) ([]string, error) {
	if i := slices.IndexFunc(named, isURL); i >= 0 {
		return nil, fmt.Errorf("%s is a URL, and `%s` needs a control socket: run it on the "+
			"machine of that node. `wirepaxos admin status` and `wirepaxos top` take URLs",
			named[i], f.command.CommandPath())
	}
	return f.sources(named)
}

// run makes fn the command's function. The arguments are sockets, and then this many nodes.
func (f *finder) run(nodes int, fn func(sockets, nodes []string) error) {
	f.command.RunE = func(c *cobra.Command, args []string) error {
		named, ids := args[:len(args)-nodes], args[len(args)-nodes:]
		if i := slices.IndexFunc(ids, isSocket); i >= 0 && len(named) == 0 {
			return fmt.Errorf("%s is a socket or a URL, and a node is missing: want `%s`", ids[i],
				c.UseLine())
		}
		if nodes > 0 && len(named) > 0 && !slices.ContainsFunc(named, isSocket) {
			cause := "each node needs a command of its own"
			if slices.ContainsFunc(ids, isSocket) {
				cause = "the socket comes before the node"
			}
			return fmt.Errorf("%s is no socket, and %s: want `%s`", named[0], cause, c.UseLine())
		}
		sockets, err := f.sockets(named)
		if err != nil {
			return err
		}
		return fn(sockets, ids)
	}
}

func isURL(word string) bool { return strings.Contains(word, "://") }

// isSocket reports whether an argument is meant as a socket or a URL, and not as a node. The socket
// of a process that has ended is gone, so its name must tell.
func isSocket(word string) bool {
	info, err := os.Stat(word)
	return strings.Contains(word, "/") || strings.HasSuffix(word, ".sock") ||
		err == nil && info.Mode()&fs.ModeSocket != 0
}

func errNoNode() error {
	if dir := os.Getenv(sockets.Variable); dir != "" {
		return control.Failed("no running node is found with %s=%s: start one, or name its "+
			"socket", sockets.Variable, dir)
	}
	asRoot := ""
	if os.Geteuid() != 0 {
		asRoot = " If another user runs it, ask as root."
	}
	return control.Failed("no running node is found on this machine. If one was started with "+
		"--control, name that socket.%s", asRoot)
}

// localNode is a process that was found.
type localNode struct {
	path, program string
	ids           []string
	cluster       string // or why it is unknown
}

// describeTimeout is how long describe waits for a process that hangs.
const describeTimeout = 3 * time.Second

// describe asks processes for their nodes. For one that does not answer, its path tells.
func describe(paths []string) (all []localNode) {
	ctx, cancel := context.WithTimeout(context.Background(), describeTimeout)
	defer cancel()
	answers := watch.FindSources(func() []string { return paths }).Ask(ctx)
	sameProcess := func(a, b control.ProcessAnswer) bool { return a.Socket == b.Socket }
	for _, a := range slices.CompactFunc(answers, sameProcess) {
		program, id := sockets.Describe(a.Socket)
		n := localNode{a.Socket, program, strings.Fields(id), "(does not answer)"}
		switch {
		case a.Status != nil:
			n.cluster = a.Status.Cluster
			if ids := nodesOf(a.Status); len(ids) > 0 {
				n.ids = ids
			}
		case strings.Contains(a.Error, "starting: "):
			n.cluster = "(starting)"
			if id := host.WaitingID(a.Error); id != "" {
				n.ids = slices.Compact(append(n.ids, id))
			}
		case strings.Contains(a.Error, fs.ErrPermission.Error()):
			n.cluster = "(another user's: ask as root)"
		}
		all = append(all, n)
	}
	return all
}

func nodesOf(s *control.Status) (ids []string) {
	for _, n := range screen.Clusters(nil, []control.ProcessAnswer{{Status: s}})[0].Nodes {
		ids = append(ids, fmt.Sprint(n.ID))
	}
	return slices.Compact(ids)
}

// choose returns the socket of the node that --id names. Otherwise it lists the choices.
func (f *finder) choose(all []localNode) ([]string, error) {
	chosen := slices.DeleteFunc(slices.Clone(all),
		func(n localNode) bool { return !slices.Contains(n.ids, fmt.Sprint(f.id)) })
	if len(chosen) == 1 {
		return []string{chosen[0].path}, nil
	}
	if !f.quiet {
		listNodes(all)
	}
	advice := "name one of these sockets"
	if haveOwnIDs(all) {
		advice = "choose one with --id, or name its socket"
	}
	switch {
	case f.id == 0:
		return nil, errors.New("several nodes run on this machine: " + advice)
	case len(chosen) == 0:
		return nil, fmt.Errorf("--id %d: no such node runs on this machine: %s", f.id, advice)
	}
	return nil, fmt.Errorf("--id %d: several nodes have that id: name a socket instead", f.id)
}

func listNodes(all []localNode) {
	w := tabwriter.NewWriter(stderr, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "socket\tprogram\tnode\tcluster")
	for _, n := range all {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", n.path, cmp.Or(n.program, "-"),
			cmp.Or(strings.Join(n.ids, ","), "-"), n.cluster)
	}
	w.Flush()
}

// haveOwnIDs reports whether each process has an id that no other one has.
func haveOwnIDs(all []localNode) bool {
	owners := map[string]int{}
	for _, n := range all {
		for _, id := range slices.Compact(slices.Sorted(slices.Values(n.ids))) {
			owners[id]++
		}
	}
	isOwn := func(id string) bool { return owners[id] == 1 }
	for _, n := range all {
		if !slices.ContainsFunc(n.ids, isOwn) {
			return false
		}
	}
	return true
}

// allSources returns the named sources, or else all nodes of this machine, also those that start
// later.
func allSources(named []string) (*watch.Sources, error) {
	if len(named) == 0 {
		return watch.FindSources(sockets.Find), nil
	}
	return watch.NewSources(named)
}

package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/peers"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/dataplane/doctor"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/host"
)

// doctorFlags are the flags of "wirepaxos doctor".
type doctorFlags struct {
	source       peers.Flags
	ids          string
	state        string
	key          string
	experiment   bool
	group        uint16
	interfaces   []string
	queues       []int
	cores        []int
	json, strict bool
	hold         holdFlags
	rings        queueFlags
	command      *cobra.Command
	flags        *pflag.FlagSet

	identities []doctor.Line // acceptors whose identity is missing; set by need
}

func newDoctor() *cobra.Command {
	var o doctorFlags
	c := &cobra.Command{
		Use:   "doctor [--config FILE|--peers LIST] [--id N] [flags]",
		Short: "Check this machine's set-up and suggest fixes",
		Long: `Checks kernel, privileges, memory, cores and NICs, and prints a line for each
finding. Green is good, yellow costs speed or could not be checked, and red
prevents a node from starting or working. Each yellow or red line is followed by
a fix, usually a command. doctor changes nothing.

Give it the flags that a role would get, and it checks what that role needs.` + usage.More +
			`With --config or --peers, --id chooses the nodes; without it they are those
whose MAC or IP this machine has. --interface adds an interface. With neither,
the page is about the machine in general. As root doctor tries an AF_XDP port on
a link of its own, and it says what it could not try. It binds no queue of your
NIC, since that can reset the link. A queue that a running node uses does not
count as a problem.

--json prints one object. New fields may be added:
  grade                 the worst of the lines: "green", "yellow" or "red"
  red, yellow, green    the number of lines of each
  lines[].grade
  lines[].what          "kernel", "core 2 frequency", "eth1 link"
  lines[].text          what was found
  lines[].mend          what to do; missing if the line is green
  lines[].unknown       true if it is not green only because it could not be checked

Exit status: 0 nothing is red; 1 something is; 2 it could not look. A role with --strict starts only
if all lines about it are green or unknown.`,
		Example: `  wirepaxos doctor
  wirepaxos doctor --interface eth1 --core 2
  wirepaxos doctor --config cluster.toml --id 1 --json`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return o.run() },
	}
	flags := c.Flags()
	o.source.Add(c, "", "cluster file")
	flags.StringVar(&o.ids, "id", "", "nodes of the cluster file: 1,2,3 (default: this machine's)")
	addState(flags, &o.state)
	addExperiment(flags, &o.experiment)
	flags.StringVar(&o.key, "key", "", "key file, as for a role")
	flags.Uint16Var(&o.group, "group", 0, "group of the cluster file; 0: all")
	flags.StringArrayVarP(&o.interfaces, "interface", "i", nil, "interface; may be repeated")
	flags.IntSliceVar(&o.queues, "queue", nil,
		"queue of the nodes' interface, in place of the file's, as for a role")
	flags.IntSliceVar(&o.cores, "core", nil,
		"core of the nodes' loop, in place of the file's, as for a role; without nodes, any cores")
	flags.BoolVar(&o.json, "json", false, "print JSON")
	flags.BoolVar(&o.strict, "strict", false, "make yellow red")
	o.command, o.flags = c, flags
	o.hold.add(flags)
	o.rings.add(flags)
	usage.GroupFlags(c, "Common", placeFlags+" json strict")
	groupNodeFlags(c)
	return c
}

func (o *doctorFlags) run() error {
	need, err := o.need()
	if err != nil {
		return err
	}
	page := doctor.Examine(need, doctor.ThisMachine())
	page.Lines = slices.Concat(o.identities, keyLines(o.key), page.Lines)
	if o.strict {
		page.Harden()
	}
	if o.json {
		err = cli.PrintJSON(page)
	} else {
		err = page.Write(os.Stdout, showsColours(os.Stdout))
	}
	if err != nil {
		return err
	}
	if need.Bare && !o.json {
		fmt.Println("This page is about the machine in general. For what nodes need: " +
			"wirepaxos doctor --config cluster.toml; for a NIC: wirepaxos doctor --interface eth1")
	}
	if n := page.Count(doctor.Red); n > 0 {
		return control.Failed("doctor: %d red, the first: %v", n, page.First())
	}
	return nil
}

// showsColours reports whether f is a terminal that shows colours (no-color.org).
func showsColours(f *os.File) bool {
	return sys.IsTerminal(f) && os.Getenv("NO_COLOR") == ""
}

// need returns the requirements that the flags imply.
func (o *doctorFlags) need() (*doctor.Need, error) {
	var need *doctor.Need
	switch {
	case o.source.Config != "" || o.source.List != "":
		f, err := o.load()
		if err != nil {
			return nil, err
		}
		o.rings.apply(f, givenOf(o.flags))
		if err := f.Validate(); err != nil {
			return nil, err
		}
		if err := o.place(f); err != nil {
			return nil, err
		}
		f, err = chooseGroup(f, o.group)
		if err != nil {
			return nil, err
		}
		need = o.hold.need()
		need.LogDir = logDir(f, o.state)
		files := f.Split()
		for i, f := range files {
			ends, err := o.endpoints(f)
			if err != nil {
				return nil, err
			}
			host.AddNeed(need, f, ends, len(files))
			if i == 0 && !o.experiment { // an identity counts for all groups
				o.identities = identityLines(f, ends, o.state)
			}
		}
	case o.ids != "" || o.group != 0:
		return nil, fmt.Errorf("--id %s, --group %d: name their cluster file with --config", o.ids,
			o.group)
	case slices.ContainsFunc(queueFlagNames, o.flags.Changed):
		return nil, fmt.Errorf("--%s are about a cluster file's nodes: name it with --config",
			strings.Join(queueFlagNames, ", --"))
	case len(o.queues) > 0:
		return nil, errors.New("--queue is about a cluster's nodes: add --config or --peers")
	default:
		need = o.hold.need()
		need.Bare = len(o.interfaces) == 0
		for _, core := range o.cores {
			need.Loops = append(need.Loops, doctor.Loop{Name: "a loop", Core: core, Spins: true,
				Interface: cmp.Or(o.interfaces...)})
		}
	}
	for _, name := range o.interfaces {
		need.AFXDP = true
		need.NICs = append(need.NICs, doctor.NIC{Interface: name, Queue: doctor.NoQueue})
	}
	return need, nil
}

// place gives the nodes that the page is about the queues of --queue and the cores of --core.
func (o *doctorFlags) place(f *cluster.File) error {
	if len(o.queues)+len(o.cores) == 0 {
		return nil
	}
	ends, err := o.endpoints(f.Split()[0])
	if err != nil {
		return err
	}
	for i := range f.Nodes {
		n := &f.Nodes[i]
		here := slices.ContainsFunc(ends, func(e cluster.Endpoint) bool { return e.Has(n.ID) })
		if here && len(o.queues) > 0 {
			n.Queue, n.Queues = eachOr(o.queues)
		}
		if here && len(o.cores) > 0 {
			n.Core, n.Cores = eachOr(o.cores)
		}
	}
	return f.Validate()
}

// endpoints returns the endpoints of the nodes of --id, or without it those of this machine.
func (o *doctorFlags) endpoints(f *cluster.File) ([]cluster.Endpoint, error) {
	if o.ids == "" {
		return host.EndpointsHere(f)
	}
	ids, err := cluster.ParseIDs(o.ids)
	if err != nil {
		return nil, fmt.Errorf("--id %w", err)
	}
	return host.EndpointsOf(f, ids)
}

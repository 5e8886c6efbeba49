// Package peers has the flags that select a cluster in wirepaxos and paxoskv commands: a cluster
// file, or a list of peers.
package peers

import (
	"github.com/spf13/cobra"

	"wirepaxos/paxos/cluster"
)

// Flags name a cluster.
type Flags struct {
	Config, List string
	storage      string
	settings     []string
	command      *cobra.Command
	lists        int // how often --peers was given
}

// listFlag is --peers.
type listFlag struct{ *Flags }

func (f listFlag) String() string { return f.List }
func (f listFlag) Type() string   { return "string" }

func (f listFlag) Set(list string) error {
	f.List = list
	f.lists++
	return nil
}

// AddList adds --peers and the flags for settings.
func (o *Flags) AddList(c *cobra.Command) {
	f := c.Flags()
	o.command = c
	f.Var(listFlag{o}, "peers",
		"all replicas, in place of a cluster file: MAC,MAC,MAC or HOST[:PORT],HOST,HOST")
	f.StringVar(&o.storage, "storage", "",
		"wal or memory; the same on all nodes (default: the file's, or wal with --peers)")
	f.StringArrayVar(&o.settings, "set", nil,
		"`KEY=VALUE` of any setting that \"wirepaxos cluster new\" prints, such as lease=1s; repeat it")
}

// Add adds all flags. config is the default cluster file.
func (o *Flags) Add(c *cobra.Command, config, usage string) {
	o.AddList(c)
	c.Flags().StringVarP(&o.Config, "config", "f", config, usage)
	c.MarkFlagsMutuallyExclusive("peers", "config")
}

// AddJoin adds --join.
func AddJoin(c *cobra.Command, join *bool) {
	c.Flags().BoolVar(join, "join", false,
		"with --peers, ask the running cluster to add this node if it is no member at its start")
}

// AddBind adds --bind.
func AddBind(c *cobra.Command, bind *string) {
	c.Flags().StringVar(bind, "bind", "",
		"UDP: IP, IP:PORT or :PORT to listen on, if the others reach the node at another address")
}

// Load returns the cluster. It calls warn for each ineffective line of the cluster file, flag or
// environment variable.
func (o *Flags) Load(warn func(format string, args ...any)) (*cluster.File, error) {
	o.warnOfSuspectFlags(warn)
	if o.List != "" {
		return cluster.FromPeers(o.List, o.allSettings()...)
	}
	f, warnings, err := cluster.Load(o.Config)
	if err != nil {
		return nil, err
	}
	for _, w := range warnings {
		warn("%v", w)
	}
	return f, o.Apply(f)
}

// Apply changes the settings of a file as the flags say.
func (o *Flags) Apply(f *cluster.File) error {
	for _, s := range o.allSettings() {
		err := f.Set(s)
		if err != nil {
			return err
		}
	}
	return f.Validate()
}

func (o *Flags) allSettings() []string {
	if o.storage == "" {
		return o.settings
	}
	return append([]string{"storage=" + o.storage}, o.settings...)
}

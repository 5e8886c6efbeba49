package hosts

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"wirepaxos/bench/rig"
	"wirepaxos/bench/scenario"
	"wirepaxos/paxos/cluster"
)

// Config says which machines to measure, and how. NewConfig returns the defaults.
type Config struct {
	Hosts      []string // as ssh takes them, or HOST:PORT; the client runs on the last
	Interfaces []string // one for all hosts, or one for each
	SSH        []string // the command, with options of the user
	Program    string   // the path of the program for the hosts; "": this executable
	Force      bool     // change an interface that carries the default route or the connection
	DryRun     bool     // check the hosts and say what would change, but change nothing
	KeepLink   bool     // fail if raw Ethernet frames do not arrive, rather than take the link udp4
	Queues     int      // of each NIC during the measurement; 0: as they are

	// Cluster has the protocol's settings and the load of one client. Its StateDir is on the hosts.
	// With a Load.Rate the load is an open loop, and a sweep begins at that rate.
	Cluster rig.Config

	Settings []string // for the cluster file, as cluster.File.Set takes them
	Replicas int      // 0: as many as the hosts suit (layout.go)
	Cores    []int    // one for all loops, or one for each host; nil: each host's best
	Setups   []string // some of SetupNames
	Rounds   int

	Steps []int         // as in rig.LoadSweep
	Sizes []int         // likewise
	P99   time.Duration // likewise
	// Kills, if not 0, replaces the sweeps by one open loop for each set-up, whose leader is killed
	// so often.
	Kills int

	Command  string    // for the result
	Output   io.Writer // gets what is done, and a line for each sweep
	Progress io.Writer // gets a line for each step
}

// NewConfig returns the defaults, with which a measurement takes some minutes.
func NewConfig() Config {
	c := Config{SSH: []string{"ssh"}, Cluster: rig.NewConfig(), Setups: SetupNames(), Rounds: 3,
		Output: io.Discard, Progress: io.Discard}
	c.Cluster.StateDir = "/var/tmp"
	c.Cluster.LeaderTimeout = time.Second // a stall shall cause no election in a sweep
	c.Cluster.Load.Duration, c.Cluster.Load.Warmup = time.Second, 300*time.Millisecond
	c.Cluster.Load.Ready = time.Minute // a switch may block a port whose link was reset
	return c
}

// check returns an error for a configuration that no host can run.
func (c *Config) check() error {
	for i, name := range c.Hosts {
		if name == "" || name[0] == '-' || strings.ContainsFunc(name, isNoPartOfHost) {
			return fmt.Errorf("%q is no host: want a name or an address, as in [USER@]HOST[:PORT]",
				name)
		}
		if slices.Contains(c.Hosts[:i], name) {
			return fmt.Errorf("host %s is named twice: name each machine once", name)
		}
	}
	for _, name := range c.Setups {
		if !slices.Contains(SetupNames(), name) {
			return fmt.Errorf("--setups %s does not exist: %s", name,
				strings.Join(SetupNames(), ", "))
		}
	}
	if err := cmp.Or(c.checkLayout(), c.checkKills()); err != nil {
		return err
	}
	switch {
	case len(c.Interfaces) == 0:
		return errors.New("--interface is missing: name the NIC that joins the hosts")
	case len(c.Interfaces) != 1 && len(c.Interfaces) != len(c.Hosts):
		return fmt.Errorf("--interface: want one name for all hosts, or %d with commas",
			len(c.Hosts))
	case len(c.Cores) > 1 && len(c.Cores) != len(c.Hosts):
		return fmt.Errorf("--core: want one core for all hosts, or %d with commas", len(c.Hosts))
	case len(c.SSH) == 0:
		return errors.New("--ssh is empty: name the command")
	case len(c.Setups) == 0:
		return errors.New("--setups is empty: name at least one")
	case c.Rounds < 1 || c.Rounds > rig.MaxRounds:
		return fmt.Errorf("--rounds %d: want 1 to %d", c.Rounds, rig.MaxRounds)
	case c.Queues < 0 || c.Queues > math.MaxUint16:
		return fmt.Errorf("--queues %d: want the number of queues for each NIC", c.Queues)
	case !filepath.IsAbs(c.Cluster.StateDir):
		return fmt.Errorf("--state-dir %s: want an absolute path on the hosts", c.Cluster.StateDir)
	}
	if _, err := c.plan(cluster.TransportAFXDP, c.Cluster.Load); err != nil {
		return err
	}
	return (&rig.LoadSweep{Steps: c.Steps, Sizes: c.Sizes, P99: c.P99}).Check(c.Cluster.Load)
}

func (c *Config) checkKills() error {
	switch {
	case c.Kills == 0:
	case c.Kills < 0 || c.Kills > scenario.MaxKills:
		return fmt.Errorf("--kills %d: want 1 to %d", c.Kills, scenario.MaxKills)
	case c.Cluster.Load.Rate == 0:
		return errors.New("--kills: the leader is killed under an open loop: name a --rate")
	case len(c.setups()) == 0:
		return errors.New("--kills: the floor has no leader to kill: name other --setups")
	}
	return nil
}

// isNoPartOfHost reports whether a character is refused in a host's name. Older releases of ssh
// pass the name to a shell, in the user's ProxyCommand.
func isNoPartOfHost(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_.@:/%[]+", r)
}

// chosenSettings are the settings that the checks and the tuning depend on, each with the flag that
// chooses it, if there is one.
var chosenSettings = map[string]string{
	"transport": "--setups", "busy_poll": "--setups", "link": "--link", "storage": "--storage",
	"idle": "--idle", "mtu": "--mtu",
	"udp_port": "", "ethertype": "", "ethertypes": "", "groups": "",
}

// plan lays out a new cluster with a process for each node. An error begins with a flag.
func (c *Config) plan(transport cluster.Transport, load rig.Load) (*rig.Plan, error) {
	config := c.Cluster
	config.Transport, config.Load = transport, load
	c.layOut(&config)
	p, err := config.Plan()
	if err != nil {
		return nil, fmt.Errorf("--%w", err)
	}
	for _, setting := range c.Settings {
		key, _, _ := strings.Cut(setting, "=")
		switch flag, isChosen := chosenSettings[strings.TrimSpace(key)]; {
		case flag != "":
			return nil, fmt.Errorf("--set %s: use %s, so that the hosts are prepared for it",
				setting, flag)
		case isChosen:
			return nil, fmt.Errorf("--set %s: the hosts are prepared only for the default", setting)
		}
		if err := p.File.Set(setting); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// coreOf returns the core that the user has named for a host, or nil.
func (c *Config) coreOf(h *host) *int {
	if len(c.Cores) == 0 {
		return nil
	}
	return &c.Cores[h.index%len(c.Cores)]
}

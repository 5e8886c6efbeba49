package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/dataplane"
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/internal/ratio"
	"wirepaxos/internal/topology"
	"wirepaxos/paxos"
)

// PeersOptions configure the comparison with other systems. Zero fields select defaults.
type PeersOptions struct {
	Quick, Durable   bool
	Encrypted        bool     // wirepaxos has a key, and other systems use mutual TLS
	Acceptors        int      // replicas of every system; 0: three
	Aims             bool     // only the configurations that the targets need
	Rows             []string // set-ups, in place of Durable and Encrypted or those of Aims
	Open             bool     // an open loop too, at half of the slowest system's peak
	Points           string   // as in Options
	Peers            []string // nil: every one that can be run
	Outstanding      []int    // values in flight, capped by PeersMostBytes
	Sizes            []int    // bytes of a value
	MTU              int      // of the links; 0: the largest that this kernel carries
	Rounds           int      // each with one run of everything
	Duration, Warmup time.Duration
	JSON, Out        string    // as in Options
	Binary           string    // the program wirepaxos-peers; "": found or built
	Command          string    // the command line, recorded in the suite
	Output           io.Writer // gets a line of each run, and tables at the end
}

// Defaults and limits of PeersOptions.
const (
	PeersQuickRounds                  = 3
	PeersDuration, PeersQuickDuration = 2 * time.Second, 500 * time.Millisecond
	PeersWarmup, PeersQuickWarmup     = 500 * time.Millisecond, 300 * time.Millisecond

	aimsRounds     = 3
	memoryDuration = 800 * time.Millisecond
	// In this time a log is trimmed, and its segments are used again.
	deployedDuration, deployedWarmup = 4 * time.Second, time.Second
	aimsDeployedDuration             = 3 * time.Second

	// PeersMostBytes is the maximum total size of all outstanding values, for every system.
	PeersMostBytes = 4 << 20

	peersMaxRounds    = 100
	peersMinSize      = 8 // the peers' values begin with a number
	peersMaxSize      = paxos.MaxValueBytes
	minPeersMTU       = netlab.DefaultMTU
	ownMaxOutstanding = 256 // of one client; more are spread over several
	ownMaxClients     = 64
)

// peerRow is a set-up in which systems are compared. bench.PeerAimsOf knows its name.
type peerRow struct {
	name, title              string
	durable, encrypted, busy bool
	mtu                      int           // 0: PeersOptions.MTU
	writeTime                time.Duration // of an emulated disk, which only wirepaxos has
	segmented                bool          // as in netlab.Spec
}

var peerRows = []peerRow{
	{name: "deployed", title: "on disk, with a key", durable: true, encrypted: true,
		mtu: minPeersMTU},
	{name: "slow-disk", title: "on a disk of 1 ms, with a key", durable: true, encrypted: true,
		mtu: minPeersMTU, writeTime: time.Millisecond},
	{name: "mtu1500", title: "in memory", mtu: minPeersMTU},
	{name: "busy", title: "in memory, beside busy processes", busy: true, mtu: minPeersMTU},
	{name: "memory", title: "in memory"},
	{name: "segmented", title: "in memory, segmented", mtu: minPeersMTU, segmented: true},
	{name: "deployed-segmented", title: "on disk, with a key, segmented", durable: true,
		encrypted: true, mtu: minPeersMTU, segmented: true},
}

// aimsRows are the default rows of PeersOptions.Aims.
var aimsRows = []string{"deployed", "mtu1500", "busy"}

// rows returns the set-ups that were asked for.
func (o *PeersOptions) rows() (rows []peerRow, err error) {
	names := o.Rows
	if names == nil && o.Aims {
		names = aimsRows
	}
	for _, name := range names {
		at := slices.IndexFunc(peerRows, func(r peerRow) bool { return r.name == name })
		if at < 0 {
			return nil, fmt.Errorf("rows %s does not exist: deployed, slow-disk, mtu1500, busy, "+
				"memory, segmented, deployed-segmented", name)
		}
		rows = append(rows, peerRows[at])
	}
	if names != nil {
		return rows, nil
	}
	for _, r := range peerRows { // the flags may describe one that has aims
		if r.durable == o.Durable && r.encrypted == o.Encrypted && cmp.Or(r.mtu, o.MTU) == o.MTU {
			return []peerRow{r}, nil
		}
	}
	title := map[bool]string{false: "in memory", true: "on disk"}[o.Durable]
	if o.Encrypted {
		title += ", with a key"
	}
	return []peerRow{{title: title, durable: o.Durable, encrypted: o.Encrypted}}, nil
}

// times returns the duration and warm-up of a row's runs.
func (o *PeersOptions) times(row peerRow) (duration, warmup time.Duration) {
	duration, warmup = PeersDuration, PeersWarmup
	switch {
	case o.Quick:
		duration, warmup = PeersQuickDuration, PeersQuickWarmup
	case row.name == "deployed" && o.Aims:
		duration, warmup = aimsDeployedDuration, deployedWarmup
	case strings.HasPrefix(row.name, "deployed"):
		duration, warmup = deployedDuration, deployedWarmup
	case !row.durable:
		duration, warmup = memoryDuration, PeersQuickWarmup
	}
	return cmp.Or(o.Duration, duration), cmp.Or(o.Warmup, warmup)
}

// check validates the options and fills in defaults.
func (o *PeersOptions) check() error {
	if o.Aims {
		o.Rounds = cmp.Or(o.Rounds, aimsRounds)
	}
	fill(&o.Rounds, o.Quick, ratio.Rounds, PeersQuickRounds)
	if len(o.Sizes) == 0 {
		o.Sizes = []int{64, 1000, 4096, 65536}
		if o.Aims {
			o.Sizes = slices.Insert(o.Sizes, 2, bench.BeyondFrame)
		}
	}
	o.MTU = cmp.Or(o.MTU, defaultMTU(afxdp.LacksLong()))
	o.Acceptors = cmp.Or(o.Acceptors, 3)
	switch {
	case o.Acceptors < 3 || o.Acceptors > paxos.MaxAcceptors:
		return fmt.Errorf("acceptors %d: want 3 to %d", o.Acceptors, paxos.MaxAcceptors)
	case o.Rounds < 1 || o.Rounds > peersMaxRounds:
		return fmt.Errorf("rounds %d: want 1 to %d", o.Rounds, peersMaxRounds)
	case o.Duration < 0 || o.Warmup < 0:
		return fmt.Errorf("duration %v, --warmup %v: want positive times", o.Duration, o.Warmup)
	case o.MTU < minPeersMTU || o.MTU > netlab.MaxMTU:
		return fmt.Errorf("mtu %d: want %d to %d", o.MTU, minPeersMTU, netlab.MaxMTU)
	case len(o.Outstanding) == 0:
		return fmt.Errorf("outstanding is empty: name some, say 1,64")
	case (o.Aims || o.Rows != nil) && (o.Durable || o.Encrypted):
		return errors.New("aims, --rows: each row has its own set-up: leave out --durable and " +
			"--encrypted")
	case o.Aims && o.Acceptors != 3:
		return errors.New("aims: they are for three replicas: leave out --acceptors")
	}
	for _, size := range o.Sizes {
		if size < peersMinSize || size > peersMaxSize {
			return fmt.Errorf("size %d: want %d to %d", size, peersMinSize, peersMaxSize)
		}
	}
	for _, n := range o.Outstanding {
		if _, _, ok := spreadOver(n); !ok {
			return fmt.Errorf("outstanding %d: want 1 to %d, or a multiple of %d up to %d", n,
				ownMaxOutstanding, ownMaxOutstanding,
				ownMaxOutstanding*ownMaxClients)
		}
	}
	_, err := o.rows()
	return err
}

// spreadOver divides the outstanding values among clients.
func spreadOver(outstanding int) (clients, each int, ok bool) {
	if outstanding >= 1 && outstanding <= ownMaxOutstanding {
		return 1, outstanding, true
	}
	clients = outstanding / ownMaxOutstanding
	return clients, ownMaxOutstanding, outstanding > 0 && outstanding%ownMaxOutstanding == 0 &&
		clients <= ownMaxClients
}

// outstandingOf returns the loads for values of a size: those asked for, cut to PeersMostBytes.
func (o *PeersOptions) outstandingOf(size int) (list []int) {
	limit := PeersMostBytes / size
	if limit > ownMaxOutstanding {
		limit -= limit % ownMaxOutstanding
	}
	for _, n := range o.Outstanding {
		n = min(n, limit)
		if !slices.Contains(list, n) {
			list = append(list, n)
		}
	}
	return list
}

// defaultMTU returns the largest MTU that every system can use on a kernel.
func defaultMTU(lacksLong bool) int {
	if lacksLong {
		return netlab.DefaultMTU
	}
	return netlab.MaxMTU
}

// Peers runs wirepaxos and other systems in turn, round by round, and reports the results. The
// error is a bench.Failure if a run failed or is invalid.
func Peers(ctx context.Context, o PeersOptions) error {
	c, sets, err := newComparison(&o)
	if err != nil {
		return err
	}
	c.program, err = findPeers(ctx, o.Binary, o.Output)
	if err != nil {
		return err
	}
	list, err := listPeers(ctx, c.program)
	if err != nil {
		return err
	}
	if o.Aims { // they are for two cores
		sets = sets[len(sets)-1:]
	}
	scenarios, err := c.plan(list, sets)
	if err != nil {
		return err
	}
	return c.run(ctx, scenarios)
}

// newComparison checks the options. It also returns the sets of cores to compare on.
func newComparison(o *PeersOptions) (*comparison, []coreSet, error) {
	if err := o.check(); err != nil {
		return nil, nil, err
	}
	only, err := regexp.Compile(o.Points)
	if err != nil {
		return nil, nil, fmt.Errorf("points %s is no regular expression: %w", o.Points, err)
	}
	sets := coreSetsOf(topology.Usable(dataplane.Cores()))
	return &comparison{PeersOptions: o, only: only, lab: rig.NoLab()}, sets, nil
}

// run prints the notes, and runs the scenarios.
func (c *comparison) run(ctx context.Context, scenarios []*Scenario) error {
	o := c.PeersOptions
	command := func(string) string { return o.Command }
	r, err := newRunner(&Options{Quick: o.Quick, Rounds: o.Rounds, JSON: o.JSON,
		Out: o.Out, Command: o.Command, CommandFor: command, Output: o.Output}, scenarios, c.lab)
	if err != nil {
		return err
	}
	if load := readLoad(); load >= 1 {
		c.note("this machine was busy as it began (load %.1f on %d CPUs): loops that spin lose "+
			"more by that than processes that sleep", load, len(topology.Usable(dataplane.Cores())))
	}
	for _, note := range c.notes {
		fmt.Fprintln(o.Output, "note: "+note)
	}
	return r.all(ctx, scenarios)
}

// readLoad returns the one-minute load average, or 0 if it is unavailable.
func readLoad() (load float64) {
	text, _ := os.ReadFile("/proc/loadavg")
	_, _ = fmt.Sscan(string(text), &load)
	return load
}

package scenario

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/dataplane"
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// PeersOptions configure the comparison with other systems. Zero fields select defaults.
type PeersOptions struct {
	Quick, Durable   bool
	Encrypted        bool     // wirepaxos has a key, and other systems use mutual TLS
	Acceptors        int      // replicas of every system; 0: three
	Aims             bool     // only the configurations that the targets need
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

	only *regexp.Regexp
}

// Defaults and limits of PeersOptions.
const (
	PeersRounds, PeersQuickRounds     = 5, 3
	PeersDuration, PeersQuickDuration = 2 * time.Second, 500 * time.Millisecond
	PeersWarmup, PeersQuickWarmup     = 500 * time.Millisecond, 300 * time.Millisecond

	aimsDuration = 800 * time.Millisecond

	// PeersMostBytes is the maximum total size of all outstanding values, for every system.
	PeersMostBytes = 4 << 20

	peersMaxRounds    = 100
	peersMinSize      = 8 // the peers' values begin with a number
	peersMaxSize      = paxos.MaxValueBytes
	minPeersMTU       = netlab.DefaultMTU
	ownMaxOutstanding = 256 // of one client; more are spread over several
	ownMaxClients     = 64
)

// check validates the options and fills in defaults.
func (o *PeersOptions) check() (err error) {
	o.only, err = regexp.Compile(o.Points)
	if err != nil {
		return fmt.Errorf("points %s is no regular expression: %w", o.Points, err)
	}
	if o.Aims && !o.Quick {
		o.Duration, o.Warmup = cmp.Or(o.Duration, aimsDuration), cmp.Or(o.Warmup, PeersQuickWarmup)
	}
	fill(&o.Duration, o.Quick, PeersDuration, PeersQuickDuration)
	fill(&o.Warmup, o.Quick, PeersWarmup, PeersQuickWarmup)
	fill(&o.Rounds, o.Quick, PeersRounds, PeersQuickRounds)
	if len(o.Sizes) == 0 {
		o.Sizes = []int{64, 1000, 4096, 65536}
	}
	o.Acceptors = cmp.Or(o.Acceptors, 3)
	switch {
	case o.Acceptors < 3 || o.Acceptors > paxos.MaxAcceptors:
		return fmt.Errorf("acceptors %d: want 3 to %d", o.Acceptors, paxos.MaxAcceptors)
	case o.Rounds < 1 || o.Rounds > peersMaxRounds:
		return fmt.Errorf("rounds %d: want 1 to %d", o.Rounds, peersMaxRounds)
	case o.Duration <= 0 || o.Warmup < 0:
		return fmt.Errorf("duration %v, --warmup %v: want positive times", o.Duration, o.Warmup)
	case o.MTU != 0 && (o.MTU < minPeersMTU || o.MTU > netlab.MaxMTU):
		return fmt.Errorf("mtu %d: want %d to %d", o.MTU, minPeersMTU, netlab.MaxMTU)
	case len(o.Outstanding) == 0:
		return fmt.Errorf("outstanding is empty: name some, say 1,64")
	case o.Durable && o.Aims:
		return fmt.Errorf("aims: they are for runs in memory: leave out --durable")
	case o.Durable && cluster.Volatile(os.TempDir()):
		return fmt.Errorf("durable: %s is in memory, where nothing is durable: set TMPDIR to a "+
			"directory on a disk", os.TempDir())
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
	return CheckFiles(o.JSON, o.Out)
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
func defaultMTU(release string) int {
	if dataplane.OlderThan(release, afxdp.LongSince) {
		return netlab.DefaultMTU
	}
	return netlab.MaxMTU
}

// Peers runs wirepaxos and other systems in turn, round by round, and reports the results. The
// error is a bench.Failure if a run failed or is invalid.
func Peers(ctx context.Context, o PeersOptions) error {
	if err := o.check(); err != nil {
		return err
	}
	program, err := findPeers(ctx, o.Binary, o.Output)
	if err != nil {
		return err
	}
	list, err := listPeers(ctx, program)
	if err != nil {
		return err
	}
	cores, err := coreSets()
	if err != nil {
		return err
	}
	machine := bench.ReadMachine()
	o.MTU = cmp.Or(o.MTU, defaultMTU(machine.Kernel))
	contest := &contest{PeersOptions: &o, lab: rig.NoLab(), began: time.Now().UTC()}
	if err := contest.enter(program, list); err != nil {
		return err
	}
	if load := readLoad(); load >= 1 {
		contest.notes = append(contest.notes,
			fmt.Sprintf("this machine was busy as it began (load "+
				"%.1f on %d CPUs): loops that spin lose more by that than processes that sleep",
				load,
				runtime.NumCPU()))
	}
	cpu := bench.ReadCPUTimes()
	suite := &bench.Suite{
		Schema: bench.SuiteSchema, Command: o.Command, Quick: o.Quick, Began: contest.began,
		Machine: machine,
	}
	if err := contest.opening(len(cores)); err != nil {
		return err
	}
	for _, set := range cores {
		scenarios, err := contest.on(ctx, set)
		if err != nil {
			return err
		}
		suite.Scenarios = append(suite.Scenarios, scenarios...)
	}
	suite.TookS, suite.StealPercent = time.Since(contest.began).Seconds(), bench.StealSince(cpu)
	for i := range suite.Scenarios {
		fmt.Fprintln(o.Output)
		if err := suite.Scenarios[i].Text(o.Output); err != nil {
			return err
		}
	}
	if err := writeSuite(suite, o.JSON, o.Out); err != nil {
		return err
	}
	if n := contest.failures; n > 0 {
		return bench.Failed("%d of %d runs failed or are invalid: the lines above say why",
			n,
			contest.made)
	}
	return nil
}

// readLoad returns the one-minute load average, or 0 if it is unavailable.
func readLoad() (load float64) {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return 0
	}
	if _, err := fmt.Sscan(string(text), &load); err != nil {
		return 0
	}
	return load
}

// entrant is one of the compared systems.
type entrant struct {
	name   string // short, for points and files
	series string
	config bench.Config // system, transport and layout
	// run makes a point with one run.
	run func(ctx context.Context, outstanding, size int) (*bench.Point, error)
}

// contest is the state of a comparison, which runs the systems in turn, round by round.
type contest struct {
	*PeersOptions
	entrants []entrant
	notes    []string
	lab      error // why no lab can be built here; nil: it can
	began    time.Time
	cores    coreSet // that all systems run on now
	made, of int     // runs done, and in total
	failures int
}

const linksNote = "Every process has a network namespace and a veth pair of its own, with " +
	"offloads on, and TCP without pacing. A kernel bridge joins three replicas and their " +
	"client; the two processes of packed share one pair. CPU time is that of all processes, the " +
	"client included."

const floorNote = "The floor is a fan-out of the same bytes with no protocol, over the ports " +
	"and links of three replicas. Packed sends fewer bytes, and can exceed it."

var sampledNote = fmt.Sprintf("wirepaxos writes and checks the bytes of one value in %d, and "+
	"checks the order of all. Other systems and the floor check no bytes.", bench.SampleEvery)

// enter selects the systems to compare. An unavailable one is noted, or is an error if it was
// requested by name.
func (c *contest) enter(program string, list []listedPeer) error {
	transports := []string{"afxdp", "udp"}
	if c.lab != nil {
		transports = transports[1:]
		c.notes = append(c.notes, fmt.Sprintf("no AF_XDP here, and all systems are on the loopback, "+
			"where TCP has segments of 64 KiB and wirepaxos packets of %d bytes: %v", c.MTU, c.lab))
	} else {
		c.notes = append(c.notes, linksNote)
	}
	for _, layout := range []string{rig.LayoutReplicas, rig.LayoutPacked} {
		for _, transport := range transports {
			c.entrants = append(c.entrants, c.own(transport, layout))
		}
	}
	c.notes = append(c.notes, sampledNote)
	if !c.Durable {
		c.notes = append(c.notes, floorNote)
		for _, transport := range transports {
			c.entrants = append(c.entrants, c.floor(transport))
		}
	}
	for _, name := range c.Peers {
		if !slices.ContainsFunc(list, func(p listedPeer) bool { return p.Name == name }) {
			var names []string
			for _, p := range list {
				names = append(names, p.Name)
			}
			return fmt.Errorf("peers %s: no such peer: there are %s", name,
				strings.Join(names, ", "))
		}
	}
	for _, p := range list {
		asked := slices.Contains(c.Peers, p.Name)
		missing := p.Missing
		if c.Durable && p.Durable == "" && missing == "" {
			missing = "it is run in memory only"
		}
		if c.Encrypted && !p.TLS && missing == "" {
			missing = "it has no TLS"
		}
		switch {
		case len(c.Peers) > 0 && !asked:
		case missing != "" && asked:
			return fmt.Errorf("peers %s: %s", p.Name, missing)
		case missing != "":
			c.notes = append(c.notes, fmt.Sprintf("%s is not in the comparison: %s",
				p.Title, missing))
		default:
			c.entrants = append(c.entrants, c.other(program, p))
		}
	}
	return nil
}

// opening counts the runs for the given number of core sets, and prints the plan.
func (c *contest) opening(sets int) error {
	var names []string
	var loads []int
	for _, size := range c.Sizes {
		points, _ := c.points(size)
		c.of += sets * c.Rounds * len(points)
		for _, p := range points {
			loads = append(loads, p.Config.Outstanding)
			if !slices.Contains(names, p.Series) {
				names = append(names, p.Series)
			}
		}
	}
	slices.Sort(loads)
	switch {
	case c.of == 0 && c.Points != "":
		return fmt.Errorf("points %s: no point has such a name: they are like udp-replicas-64, "+
			"udp-floor-64 and etcd-64", c.Points)
	case c.of == 0:
		return fmt.Errorf("aims: there is none for this --size and --outstanding: leave them out")
	}
	for _, note := range c.notes {
		fmt.Fprintln(c.Output, "note: "+note)
	}
	fmt.Fprintf(c.Output,
		"%s: %d shuffled rounds of %v after %v to warm up, %s outstanding, values of %s bytes.\n",
		strings.Join(names, "; "), c.Rounds,
		c.Duration, c.Warmup, joined(slices.Compact(loads)), joined(c.Sizes))
	return nil
}

func joined(numbers []int) string {
	words := make([]string, len(numbers))
	for i, n := range numbers {
		words[i] = strconv.Itoa(n)
	}
	return strings.Join(words, ", ")
}

package nic

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/dataplane/netdev"
)

// Ways to steer.
const (
	SteerAuto   = "auto"   // by a rule; UDP by the indirection table if the NIC has no rules
	SteerNTuple = "ntuple" // by a rule
	SteerRSS    = "rss"    // all IP packets, by the indirection table
)

// errCannotSteer says that this way of steering does not work on the NIC.
var errCannotSteer = errors.New("cannot steer")

// Steer makes the packets of a rule arrive on its queue.
func Steer(o Options, name string, r Rule, by string) error {
	return SteerAll(o, name, []Rule{r}, by)
}

// SteerAll is Steer for the rules of several queues, which only ntuple filters can tell apart.
func SteerAll(o Options, name string, rules []Rule, by string) error {
	for _, r := range rules {
		if err := r.check(); err != nil {
			return err
		}
	}
	switch by {
	case SteerAuto, SteerNTuple, SteerRSS:
	default:
		return fmt.Errorf("--by %s: want %s, %s or %s", by, SteerAuto, SteerNTuple, SteerRSS)
	}
	return run(o, name, func(j *job) error { return j.steerAll(rules, by) })
}

func (j *job) steerAll(rules []Rule, by string) error {
	if len(rules) == 1 {
		return j.steer(&rules[0], by)
	}
	if by == SteerRSS {
		return fmt.Errorf("%s: --by rss sends all packets to one queue, and the nodes have %d: "+
			"leave it out", j.name(), len(rules))
	}
	last := slices.MaxFunc(rules, func(a, b Rule) int { return cmp.Compare(a.Queue, b.Queue) })
	if err := j.checkQueue(last.Queue); err != nil {
		return err
	}
	j.steersSeveral = true
	for i := range rules {
		if err := j.steerByRule(&rules[i]); err != nil {
			return err
		}
	}
	return nil
}

func (j *job) steer(r *Rule, by string) error {
	if err := j.checkQueue(r.Queue); err != nil {
		return err
	}
	hashed := j.hashed(r)
	switch {
	case j.countQueues() == 1 && netdev.RunsBelow(j.driverName()) == "":
		j.logf("all frames arrive on queue 0 already, the only one: no steering is needed")
		return nil
	case by == SteerRSS && hashed == "":
		return fmt.Errorf("%s: --by rss steers only IP packets: raw Ethernet frames arrive on queue "+
			"0, or where an ntuple rule sends them", j.name())
	case by == SteerRSS:
		return j.steerByTable(r, hashed)
	}
	j.triesTable = by == SteerAuto && hashed != ""
	noRule := j.steerByRule(r)
	if !j.triesTable || !errors.Is(noRule, errCannotSteer) {
		return noRule
	}
	if _, err := j.steeringTable(r); err != nil {
		return fmt.Errorf("%w; %w", noRule, err)
	}
	j.Logf("%v; %s are steered instead, by their hash", noRule, hashed)
	return j.steerByTable(r, hashed)
}

// hashed describes the packets that RSS steers, or returns "" if RSS does not cover r's packets.
func (j *job) hashed(r *Rule) string {
	switch {
	case netdev.HashesRaw(j.driverName()):
		return "all packets"
	case r.EtherType == 0:
		return "all IP packets"
	}
	return ""
}

// countQueues returns the number of RX queues, or 0 if it is unknown.
func (j *job) countQueues() int {
	if c, err := j.GetChannels(j.name()); err == nil {
		return int(c.RxCount + c.CombinedCount)
	}
	return j.link.Attrs().NumRxQueues
}

// checkQueue refuses a queue that does not exist: some drivers accept the rule and drop the
// packets.
func (j *job) checkQueue(queue int) error {
	queues := j.countQueues()
	if queue >= max(queues, 1) {
		return fmt.Errorf("%s: queue %d does not exist (it has 0 to %d): `wirepaxos nic tune %s "+
			"--queues %d` may give it more", j.name(), queue, max(queues, 1)-1, j.name(), queue+1)
	}
	return nil
}

func (j *job) steerByRule(r *Rule) error {
	changes, err := j.planRule(r)
	if err != nil {
		return err
	}
	if err := j.apply(changes); err != nil || j.DryRun || len(changes) == 0 {
		return err
	}
	// The driver may have refused to enable ntuple filters because they are always on. So check
	// only whether the rule was installed.
	rule := changes[len(changes)-1]
	if now, err := rule.get(j.driver); err == nil && now != "" {
		return nil
	}
	refused := j.noRules(r, fmt.Errorf("the driver refused %s", label(rule)))
	if undo, err := j.findUndoLog(j.link); err == nil && undo == nil {
		return refused // nothing was changed
	}
	return fmt.Errorf("%w; %w: `wirepaxos nic restore %s` undoes the rest", refused, ErrPartly,
		j.name())
}

// noRules returns an errCannotSteer with the reason and what to do instead.
func (j *job) noRules(r *Rule, why error) error {
	if j.steersSeveral {
		return fmt.Errorf("%s: %w by rules: %w: the nodes work without them, but frames on other "+
			"queues than theirs take the slow path through the kernel; to avoid that, run them in "+
			"one process on one queue, or give each a NIC", j.name(), errCannotSteer, why)
	}
	if j.triesTable {
		return fmt.Errorf("%s: %w by rules: %w", j.name(), errCannotSteer, why)
	}
	advice := j.withoutSteering(r)
	if j.hashed(r) == "" {
		advice += ", or use queue 0, where such frames arrive"
	} else if _, err := j.steeringTable(r); err == nil {
		advice += ", or try --by rss"
	}
	if r.VLAN != 0 {
		advice += ", or try it without --vlan: many NICs look behind the tag"
	}
	return fmt.Errorf("%s: %w by rules: %w: %s", j.name(), errCannotSteer, why, advice)
}

// withoutSteering says how to avoid the slow path on a NIC that cannot steer. It never advises to
// remove a queue that the rule or a socket uses.
func (j *job) withoutSteering(r *Rule) string {
	if r.Queue == 0 && !j.othersMayPoll(0) {
		return fmt.Sprintf("leave the interface one queue (`wirepaxos nic tune %s --queues 1`)",
			j.name())
	}
	return "nodes work without steering, but frames on other queues than theirs take the slow path " +
		"through the kernel; to avoid that, give each process an interface of its own with one queue"
}

// planRule plans the rule at a free location of the table, and before it the changes that it needs.
// It plans nothing if the rule is there.
func (j *job) planRule(r *Rule) (changes []change, err error) {
	table, err := readRuleTable(j.driver)
	if err == nil && table.size == 0 && !table.chooses {
		return nil, j.noRules(r, errors.New("its driver has no ntuple filters (an empty table)"))
	}
	if hasNoRules(err) {
		return nil, j.noRules(r, fmt.Errorf("its driver has no ntuple filters (%w)", err))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: read its rules: %w", j.name(), err)
	}
	old, err := ntuple.get(j.driver)
	if err == nil && old == "off" && len(j.planned) == 0 {
		changes = append(changes, change{setting: ntuple, old: old, new: "on"})
	}
	rules, err := readRules(j.driver)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", j.name(), err)
	}
	for _, p := range rules {
		switch {
		case p.Rule == *r:
			j.logf("%v already, by rule %d", r, p.Place)
			return nil, nil
		case p.Rule.samePackets(r):
			removal, err := j.planRemoval(&p)
			if err != nil {
				return nil, err
			}
			changes = append(changes, removal)
		case p.Rule.Covers(r) && p.Queue != r.Queue:
			j.logf("rule %d sends %v: it may take these packets too", p.Place, &p)
		}
	}
	table.taken = append(table.taken, j.planned...)
	place, ok := table.freePlace()
	if !ok {
		return nil, fmt.Errorf("%s: all %d rules of the NIC are in use: `ethtool -n %s` shows them",
			j.name(), table.size, j.name())
	}
	if j.DryRun {
		j.planned = append(j.planned, place)
	}
	s := ruleSetting{place: place, rule: *r}
	return append(changes, change{setting: s, new: r.String()}), nil
}

// planRemoval plans to remove a rule of ours. It refuses one that the undo log does not know.
func (j *job) planRemoval(p *PlacedRule) (change, error) {
	undo, err := j.findUndoLog(j.link)
	if err != nil {
		return change{}, err
	}
	for _, place := range []uint32{p.Place, locationAny} {
		s := ruleSetting{place: place, rule: p.Rule}
		if undo != nil && undo.has(s.name()) {
			return change{setting: s, old: p.Rule.String()}, nil
		}
	}
	return change{}, fmt.Errorf("%s: rule %d, which wirepaxos did not make, sends %v: "+
		"`ethtool -N %s delete %d` removes it", j.name(), p.Place, p, j.name(), p.Place)
}

// steeringTable returns the RSS table, or why it cannot steer the packets of r.
func (j *job) steeringTable(r *Rule) ([]uint32, error) {
	if below := netdev.RunsBelow(j.driverName()); below != "" {
		advice := j.withoutSteering(r)
		if below == netdev.Ports {
			advice = "steer on each of them"
		}
		return nil, fmt.Errorf("%s: %w by RSS: packets arrive on %s, where this table does not "+
			"count: %s", j.name(), errCannotSteer, below, advice)
	}
	table, err := readIndirection(j.driver)
	if unsupported(err) {
		return nil, fmt.Errorf("%s: %w by RSS: its driver has no indirection table (%w): %s",
			j.name(), errCannotSteer, err, j.withoutSteering(r))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: read its indirection table: %w", j.name(), err)
	}
	return table, nil
}

// steerByTable points every RSS table entry at r.Queue. hashed describes the affected packets.
func (j *job) steerByTable(r *Rule, hashed string) error {
	table, err := j.steeringTable(r)
	if err != nil {
		return err
	}
	old := formatTable(table)
	all := formatTable(slices.Repeat([]uint32{uint32(r.Queue)}, len(table)))
	if old == all {
		j.logf("%s go to queue %d already", hashed, r.Queue)
		return j.keepTable()
	}
	c := change{setting: indirectionSetting{}, old: old, new: all}
	if err := j.apply([]change{c}); err != nil || j.DryRun {
		return err
	}
	if now, err := c.get(j.driver); err != nil || now != all {
		return fmt.Errorf("%s: %w: the driver refused the table, and %s is not steered: `wirepaxos "+
			"nic restore %s` goes back", j.name(), ErrPartly, r.packets(), j.name())
	}
	return j.keepTable()
}

func (j *job) driverName() string {
	name, _ := j.DriverName(j.name())
	return name
}

// Indirection returns the queue of each entry of an interface's RSS indirection table, or nil if
// the NIC has none.
func Indirection(name string) ([]uint32, error) {
	table, err := readIndirection(ioctlOnly(name))
	if unsupported(err) {
		return nil, nil
	}
	return table, err
}

// indirectionSetting is the RSS indirection table.
type indirectionSetting struct{}

func (indirectionSetting) name() string { return "indirection" }

func (indirectionSetting) get(d driver) (string, error) {
	table, err := readIndirection(d)
	return formatTable(table), err
}

// set restores the default table if the value is one: only then may the number of queues change
// again.
func (indirectionSetting) set(d driver, value string) error {
	var table []uint32
	for text := range strings.SplitSeq(value, ",") {
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return err
		}
		table = append(table, uint32(n))
	}
	if spreadsEvenly(d, table) && writeIndirection(d, nil) == nil {
		return nil
	}
	return writeIndirection(d, table)
}

// hasDefaultTable reports whether the NIC's RSS table looks like the driver's own.
func (j *job) hasDefaultTable() bool {
	table, err := readIndirection(j.driver)
	return err == nil && spreadsEvenly(j.driver, table)
}

// spreadsEvenly reports whether a table spreads evenly over all queues that RSS can reach, as a
// driver's own does. The order differs: most go round-robin, and igb has a block for each queue.
func spreadsEvenly(d driver, table []uint32) bool {
	queues, err := countRSSQueues(d)
	entries := make([]int, max(queues, 1))
	for _, queue := range table {
		if int(queue) >= len(entries) {
			return false
		}
		entries[queue]++
	}
	return err == nil && slices.Max(entries)-slices.Min(entries) <= 1
}

func formatTable(table []uint32) string {
	words := make([]string, len(table))
	for i, queue := range table {
		words[i] = formatNumber(queue)
	}
	return strings.Join(words, ",")
}

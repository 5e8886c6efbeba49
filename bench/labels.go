package bench

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"wirepaxos/paxos/loopsurvey"
)

// The labels of a result are what the measured nodes report, since the client's own cluster file
// and flags may differ from theirs.

// TakeNodes keeps the surveyed nodes, and replaces the client's labels with theirs. A label on
// which they differ lists all values. One that no node reports, as before release 0.8, stays.
func (r *Report) TakeNodes(nodes []Node) {
	r.Nodes = nodes
	var servers, all []*loopsurvey.Setup
	for i := range nodes {
		n := &nodes[i]
		if n.Setup == nil {
			continue
		}
		all = append(all, n.Setup)
		if !n.isClient() {
			servers = append(servers, n.Setup)
		}
		r.Mode = LesserMode(r.Mode, n.Setup.Mode)
		r.StealPercent = max(r.StealPercent, 100*n.stealShare())
	}
	if len(servers) == 0 { // all roles share the client's loop
		servers = all
	}
	r.Idle = valuesOf(all, r.Idle, func(s *loopsurvey.Setup) string { return s.Idle })
	r.Driver = valuesOf(all, "", func(s *loopsurvey.Setup) string { return s.Driver })
	r.BusyPoll = valuesOf(all, "", func(s *loopsurvey.Setup) string { return s.BusyPoll })
	r.Storage = valuesOf(all, r.Storage, func(s *loopsurvey.Setup) string { return s.Storage })
	r.Batch = valuesOf(servers, r.Batch, func(s *loopsurvey.Setup) string { return s.Batch })
	r.Key = valuesOf(all, "", func(s *loopsurvey.Setup) string { return s.Key })
	r.takeProtocol(servers)
}

// takeProtocol takes the labels whose zero value is a setting too.
func (r *Report) takeProtocol(servers []*loopsurvey.Setup) {
	servers = slices.DeleteFunc(slices.Clone(servers),
		func(s *loopsurvey.Setup) bool { return s.Batch == "" })
	if len(servers) == 0 {
		return
	}
	r.Multicast = valuesOf(servers, "", func(s *loopsurvey.Setup) string { return s.Multicast })
	r.HeartbeatMs = float64(servers[0].HeartbeatNs) / 1e6
	r.LeaderTimeoutMs = float64(servers[0].LeaderTimeoutNs) / 1e6
	for _, s := range servers {
		r.Nice = max(r.Nice, s.Nice)
	}
}

// valuesOf lists the distinct values of a label, or returns otherwise if no node has one.
func valuesOf(setups []*loopsurvey.Setup, otherwise string,
	of func(*loopsurvey.Setup) string) string {
	var values []string
	for _, s := range setups {
		values = addNew(values, of(s))
	}
	slices.Sort(values)
	return cmp.Or(strings.Join(values, ", "), otherwise)
}

// A label is a setting that must be equal for figures to be comparable. Its functions return ""
// where it is unknown or does not apply.
type label struct {
	name   string
	ofNode func(*loopsurvey.Setup) string // nil: nodes need not agree
	ofFile func(*Config) string           // nil: files need not agree
}

const rolesLabel = "acceptors/proposers/learners"

var labels = []label{
	{"value size", nil, func(c *Config) string { return fmt.Sprint(c.ValueSize, " bytes") }},
	{rolesLabel, nil, (*Config).nodesText},
	{"storage", func(s *loopsurvey.Setup) string { return s.Storage },
		func(c *Config) string { return c.Storage }},
	{"batch", func(s *loopsurvey.Setup) string { return s.Batch },
		func(c *Config) string { return c.Batch }},
	{"key", func(s *loopsurvey.Setup) string { return s.Key },
		func(c *Config) string { return c.Key }},
	{"multicast", func(s *loopsurvey.Setup) string { return orOff(s.Multicast, s.Batch) },
		func(c *Config) string { return orOff(c.Multicast, c.Batch) }},
	{"idle", nil, func(c *Config) string { return c.Idle }},
	{"driver", nil, func(c *Config) string { return c.Driver }},
	{"release", func(s *loopsurvey.Setup) string { return s.Version }, nil},
}

// orOff returns "off" for an empty setting of the protocol. Without batch there is no protocol.
func orOff(setting, batch string) string {
	if batch == "" {
		return ""
	}
	return cmp.Or(setting, "off")
}

// nodesText counts the servers: "3/1/1".
func (c *Config) nodesText() string {
	if c.Proposers == 0 {
		return ""
	}
	return fmt.Sprintf("%d/%d/%d", c.Acceptors, c.Proposers, c.Learners)
}

// settingsText names the settings that are known: "storage memory, batch off, encrypted".
func (c *Config) settingsText() string {
	var parts []string
	for _, part := range []string{named("storage", c.Storage), named("batch", c.Batch),
		keyText(c.Key), named("multicast", c.Multicast), named("idle", c.Idle)} {
		parts = addNew(parts, part)
	}
	return strings.Join(parts, ", ")
}

func keyText(key string) string {
	if key == loopsurvey.KeyNone {
		return "no key"
	}
	return key
}

// holders maps the values of a label to those who have them, in the order of their appearance.
type holders struct {
	values []string
	names  map[string][]string
}

func (h *holders) add(value, name string) {
	if h.names == nil {
		h.names = map[string][]string{}
	}
	h.values = addNew(h.values, value)
	h.names[value] = addNew(h.names[value], name)
}

// String returns "off (a, b) against instance (c)".
func (h *holders) String() string {
	var parts []string
	for _, value := range h.values {
		parts = append(parts, fmt.Sprintf("%s (%s)", value, strings.Join(h.names[value], ", ")))
	}
	return strings.Join(parts, " against ")
}

// nodeDifferences returns a sentence for each label on which the nodes of a run differ.
func nodeDifferences(nodes []Node) (lines []string) {
	for _, l := range labels {
		var h holders
		for i := range nodes {
			if n := &nodes[i]; n.Setup != nil && l.ofNode != nil {
				h.add(l.ofNode(n.Setup), n.name())
			}
		}
		if len(h.values) > 1 {
			lines = append(lines, fmt.Sprintf("The nodes differ in %s: %v.", l.name, &h))
		}
	}
	return lines
}

// setupDifferences returns a sentence for each label on which the series differ.
func (s *Scenario) setupDifferences() (lines []string) {
	for _, l := range labels {
		var h holders
		for _, points := range s.bySeries() {
			if l.ofFile != nil {
				h.add(l.ofFile(&points[0].Config), points[0].Series)
			}
		}
		if len(h.values) > 1 {
			lines = append(lines, fmt.Sprintf("The set-ups differ in %s: %v.", l.name, &h))
		}
	}
	return lines
}

// Differences says in which settings the series of a client's files differ, or the nodes of one.
// A report shows these sentences before any figure.
func (s *Scenario) Differences() (lines []string) {
	if !s.IsOfClient() {
		return nil
	}
	for _, part := range s.BySize() {
		lines = append(lines, part.setupDifferences()...)
	}
	var within holders
	for _, r := range s.surveyed() {
		for _, line := range nodeDifferences(r.nodes) {
			within.add(line, r.series)
		}
	}
	for _, line := range within.values {
		lines = append(lines, s.prefixFor(within.names[line])+line)
	}
	return lines
}

package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"wirepaxos/tools/vmlab/internal/script"
)

// recordFile has the counts of the last release, or of a later change that meant to alter them.
const recordFile = "bench/instructions.txt"

const recordHead = `# Instructions for a value on Linux's igb driver: see docs/performance.md.
# "make instructions" fails if one of wirepaxos rises by over 10 %. UPDATE=1 records.
# SETUP-BYTESxIN_FLIGHT-KEY      all  leader
`

// maxRise is the share by which a count may exceed the recorded one.
const maxRise = 0.10

// record has the instructions of all hosts and of the leader, by the name of their point.
type record map[string][2]float64

func parseRecord(text string) (record, error) {
	r := record{}
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var name string
		var all, leader float64
		if _, err := fmt.Sscan(line, &name, &all, &leader); err != nil {
			return nil, fmt.Errorf("%q: want a name and two counts: %w", line, err)
		}
		r[name] = [2]float64{all, leader}
	}
	return r, nil
}

// with returns the record in which c replaces the counts of its points.
func (r record) with(c counts) record {
	changed := maps.Clone(r)
	for name, n := range c {
		changed[name] = [2]float64{n.All.Sum(), n.Leader.Sum()}
	}
	return changed
}

func (r record) String() string {
	text := recordHead
	for _, name := range slices.Sorted(maps.Keys(r)) {
		text += fmt.Sprintf("%-28s %7.0f %7.0f\n", name, r[name][0], r[name][1])
	}
	return text
}

// compare fails if a count of wirepaxos is not recorded, or has risen by more than maxRise. For
// a lone value, a rise of the leader's part is only printed: over UDP, chance moves it by more.
func (r record) compare(c counts, out io.Writer) error {
	var risen []string
	now := record{}.with(c)
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if strings.HasPrefix(name, script.Etcd) {
			continue
		}
		for i, part := range []string{"all hosts", "the leader"} {
			if now[name][i] > r[name][i]*(1+maxRise) {
				fmt.Fprintf(out, "%s takes %.0f instructions in %s, and %.0f are recorded\n", name,
					now[name][i], part, r[name][i])
				if i == 0 || !strings.Contains(name, "x1-") {
					risen = append(risen, name)
				}
			}
		}
	}
	if risen != nil {
		return fmt.Errorf("%w: over %.0f %% more instructions than in %s: %s: -profile shows where",
			errFailed, 100*maxRise, recordFile, strings.Join(slices.Compact(risen), ", "))
	}
	fmt.Fprintf(out, "no count of wirepaxos is over %.0f %% above that in %s\n", 100*maxRise,
		recordFile)
	return nil
}

package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// recordFile has the counts of the last release, or of a later change that meant to alter them.
const recordFile = "bench/instructions.txt"

const recordHead = "" +
	`# Instructions for a value in lockstep, on Linux's igb driver: see bench/README.md.
# "make instructions" fails if one rises by over 1 %. UPDATE=1 records.
# SETUP-BYTESxIN_FLIGHT-KEY      all  leader
`

// toolsPrefix begins the line that names the compiler and the kernel.
const toolsPrefix = "counted with "

// maxRise is the share by which a count may exceed the recorded one.
const maxRise = 0.01

// recordedParts name the two counts of a point.
var recordedParts = [2]string{"all hosts", "the leader"}

// record has the counts of a run in lockstep.
type record struct {
	tools  string // counts of different ones cannot be compared
	points map[string][2]float64
}

func newRecord(tools string, c counts) record {
	r := record{tools: tools, points: map[string][2]float64{}}
	for name, n := range c {
		r.points[name] = [2]float64{n.All.Total, n.Leader.Total}
	}
	return r
}

// readRecord reads the record of the checkout in a folder.
func readRecord(root string) (record, error) {
	path := filepath.Join(root, recordFile)
	text, err := os.ReadFile(path)
	if err != nil {
		return record{}, err
	}
	r, err := parseRecord(string(text))
	if err != nil {
		return r, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

// recountScript unpacks the commit that last wrote the record $1 into the folder $2, and records
// there with the further arguments.
const recountScript = `set -eo pipefail
git() { command git -c safe.directory='*' "$@"; }
git archive "$(git log -1 --format=%H -- "$1")" | tar -x -C "$2"
exec go -C "$2" run ./tools/vmlab -count -update "${@:3}"`

// recount returns the record as its commit counts it with today's compiler and kernel.
func (o *options) recount(ctx context.Context, out io.Writer) (record, error) {
	root, err := os.MkdirTemp("", "vmlab-")
	if err != nil {
		return record{}, err
	}
	defer os.RemoveAll(root)
	cmd := exec.CommandContext(ctx, "bash", "-c", recountScript, "bash", recordFile, root,
		"-steps", o.steps, "-suite", o.suite)
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Run(); err != nil {
		return record{}, fmt.Errorf("count the commit that last wrote %s: %w", recordFile, err)
	}
	return readRecord(root)
}

func parseRecord(text string) (record, error) {
	r := newRecord("", nil)
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		if tools, ok := strings.CutPrefix(line, toolsPrefix); ok {
			r.tools = strings.TrimSpace(tools)
			continue
		}
		var name string
		var all, leader float64
		if _, err := fmt.Sscan(line, &name, &all, &leader); err != nil {
			return r, fmt.Errorf("%q: want a name and two counts: %w", line, err)
		}
		r.points[name] = [2]float64{all, leader}
	}
	return r, nil
}

// with returns the newer record, with those of r's other points that can be compared with it.
func (r record) with(newer record) record {
	both := newRecord(newer.tools, nil)
	if r.tools == newer.tools {
		maps.Copy(both.points, r.points)
	}
	maps.Copy(both.points, newer.points)
	return both
}

func (r record) String() string {
	text := recordHead + toolsPrefix + r.tools + "\n"
	for _, name := range slices.Sorted(maps.Keys(r.points)) {
		text += fmt.Sprintf("%-28s %7.0f %7.0f\n", name, r.points[name][0], r.points[name][1])
	}
	return text
}

// compare prints how each count has changed. It fails if one is not recorded, or has risen by more
// than maxRise.
func (r record) compare(now record, out io.Writer) error {
	var risen []string
	for _, name := range slices.Sorted(maps.Keys(now.points)) {
		fmt.Fprintf(out, "%-24s", name)
		for i, part := range recordedParts {
			rise := now.points[name][i]/r.points[name][i] - 1
			fmt.Fprintf(out, "  %s %6.0f %+6.2f %%", part, now.points[name][i], 100*rise)
			if rise > maxRise {
				risen = append(risen, name)
			}
		}
		fmt.Fprintln(out)
	}
	if risen != nil {
		return fmt.Errorf("%w: over %.0f %% more instructions than in %s: %s: -profile shows where",
			errFailed, 100*maxRise, recordFile, strings.Join(slices.Compact(risen), ", "))
	}
	fmt.Fprintf(out, "no count is over %.0f %% above that in %s\n", 100*maxRise, recordFile)
	return nil
}

package hosts

import (
	"regexp"
	"slices"
	"strings"

	"wirepaxos/bench"
)

// The doctor and the nodes advise somebody who has installed wirepaxos and starts each node. The
// user of a measurement has only its flags, and the programs of the hosts.

// ownFlags are the flags of `wirepaxos bench hosts` that advice may name.
var ownFlags = strings.Fields(`--batch --clients --core --duration --force --idle --interface
	--leader-timeout --link --mtu --outstanding --queues --ready --setups --size --state-dir
	--steps --storage`)

// translations turn advice into its equivalent for a measurement.
var translations = []struct {
	from *regexp.Regexp
	to   string
}{
	{regexp.MustCompile("`?wirepaxos nic tune \\S+ (--queues \\d+)`?"), "add $1 to this command"},
	{regexp.MustCompile(`\w+ = in the cluster file, or (--core|--interface)`), "$1"},
	{regexp.MustCompile(`transport = "udp" in the cluster file`), "add --setups udp to this command"},
	{regexp.MustCompile(`idle = "(\w+)"`), "--idle $1"},
	{regexp.MustCompile(`start a role and read the mode in its first lines`),
		"read the mode in the result"},
}

var (
	// mention matches a flag, a command of wirepaxos, or a setting of the cluster file.
	mention = regexp.MustCompile("--[a-z][a-z-]*|`wirepaxos |" +
		`wirepaxos (nic|doctor|admin|status) |cluster file|\w+ = `)
	// joint separates the alternatives and steps of a fix.
	joint = regexp.MustCompile(`[;,] or:? |; |, and `)
)

// firstForeign returns the position of the first advice that the user cannot follow, or -1.
func firstForeign(text string) int {
	for _, at := range mention.FindAllStringIndex(text, -1) {
		if !slices.Contains(ownFlags, text[at[0]:at[1]]) {
			return at[0]
		}
	}
	return -1
}

func translate(text string) string {
	for _, t := range translations {
		text = t.from.ReplaceAllString(text, t.to)
	}
	return text
}

// fitFix returns the parts of a fix that the user can follow, which may be none.
func fitFix(fix string) (kept string) {
	fix = translate(fix)
	joints := joint.FindAllString(fix, -1)
	for i, part := range joint.Split(fix, -1) {
		switch {
		case firstForeign(part) >= 0:
		case kept == "":
			kept = part
		default:
			kept += joints[i-1] + part
		}
	}
	return kept
}

// fitText is fitFix for messages of the form "what is wrong: what to do". It keeps what is wrong.
func fitText(text string) string {
	lines := strings.Split(translate(text), "\n")
	for i, line := range lines {
		colon := strings.LastIndex(line[:max(firstForeign(line), 0)], ": ")
		if colon < 0 || !strings.Contains(strings.TrimSpace(line[:colon]), " ") {
			continue // there is no advice, or only a name before it
		}
		lines[i] = strings.TrimSuffix(line[:colon]+": "+fitFix(line[colon+2:]), ": ")
	}
	return strings.Join(lines, "\n")
}

// fitSteps applies fitText to all that the nodes say in the steps of a sweep.
func fitSteps(steps []bench.Point) {
	for i := range steps {
		for _, n := range steps[i].Nodes {
			if n.Setup != nil {
				n.Setup.Note = fitText(n.Setup.Note)
			}
		}
		for _, r := range steps[i].Runs {
			for k := range r.Problems {
				r.Problems[k] = fitText(r.Problems[k])
			}
		}
	}
}

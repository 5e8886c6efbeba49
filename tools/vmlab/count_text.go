package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"wirepaxos/tools/vmlab/internal/script"
)

// counts are the results of the meter, by the name of their point.
type counts map[string]script.Count

var setupTitles = map[string]string{script.ZeroCopy: "zero-copy", script.Copy: "copy mode",
	script.UDP: "UDP", script.Etcd: "etcd/raft"}

const countLimits = `A count is no time. System calls, interrupts and cache misses cost only their instructions, which
favours UDP and TCP. The cipher weighs too much. This NIC has no UDP segmentation offload, which
favours AF_XDP. See docs/performance.md.`

// writeProfiles prints the profiles, if there are any.
func (c counts) writeProfiles(out io.Writer) {
	for _, name := range slices.Sorted(maps.Keys(c)) {
		writeProfile(out, name, c[name])
	}
}

// writeTables compares the set-ups.
func (c counts) writeTables(out io.Writer) {
	fmt.Fprintln(out, "\nInstructions for a value, and the kernel's share of them.")
	c.writeTable(out, "three replicas and the client", func(n script.Count) script.Split {
		return n.All
	})
	c.writeTable(out, "the leader alone", func(n script.Count) script.Split { return n.Leader })
	fmt.Fprintf(out, "\n%s\n\n", countLimits)
}

// writeTable prints a row for each load that has a count.
func (c counts) writeTable(out io.Writer, title string, part func(script.Count) script.Split) {
	fmt.Fprintf(out, "\nOf %s:\n", title)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprint(w, "bytes\tin flight\tkey\t")
	for _, setup := range countedSetups {
		fmt.Fprintf(w, "%s\t", setupTitles[setup])
	}
	fmt.Fprintln(w, "zero-copy/UDP\t")
	for _, p := range countedLoads() {
		sums := map[string]float64{}
		key := map[bool]string{true: "yes", false: "no"}[p.Key]
		row := fmt.Sprintf("%d\t%d\t%s\t", p.Size, p.InFlight, key)
		for _, p.Setup = range countedSetups {
			if n, ok := c[p.Name()]; ok {
				sums[p.Setup] = part(n).Total
				row += fmt.Sprintf("%.0f %2.0f %%", part(n).Total, 100*part(n).Kernel/part(n).Total)
			}
			row += "\t"
		}
		if sums[script.ZeroCopy] > 0 && sums[script.UDP] > 0 {
			row += fmt.Sprintf("%.2f", sums[script.ZeroCopy]/sums[script.UDP])
		}
		if len(sums) > 0 {
			fmt.Fprintln(w, row+"\t")
		}
	}
	_ = w.Flush() // like Fprintf
}

// minProfileShare is the share from which a profile lists a package or a function.
const minProfileShare = 0.003

// writeProfile prints the instructions of a point by package and by function.
func writeProfile(out io.Writer, name string, n script.Count) {
	packages := map[string]float64{}
	for function, instructions := range n.Functions {
		packages[packageOf(function)] += instructions
	}
	if len(packages) == 0 {
		return
	}
	for i, parts := range []map[string]float64{packages, n.Functions} {
		fmt.Fprintf(out, "\n%s by %s:\n", name, []string{"package", "function"}[i])
		byCount := func(a, b string) int { return cmp.Compare(parts[b], parts[a]) }
		for _, part := range slices.SortedFunc(maps.Keys(parts), byCount) {
			if share := parts[part] / n.All.Total; share >= minProfileShare {
				fmt.Fprintf(out, "%8.0f %5.1f %%  %s\n", parts[part], 100*share, part)
			}
		}
	}
}

// packageOf returns the import path in the name of a function.
func packageOf(function string) string {
	function, _, _ = strings.Cut(function, "[") // type arguments have paths too
	folder := function[:strings.LastIndex(function, "/")+1]
	name, _, _ := strings.Cut(function[len(folder):], ".")
	return folder + name
}

package main

import (
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// figure is one named count.
type figure struct {
	name, unit string
	value      float64
	tolerance  float64 // as a share of the expected value; 0: exact
}

// Tolerances by what is counted.
const (
	exact                 = 0
	syscallTolerance      = 0.25 // the kernel may deliver a burst in two parts
	instructionTolerance  = 0.02
	unitInstructions      = "instructions/op"
	unitAllocations       = "allocs/op"
	prefixSyscalls        = "syscalls/"
	toolchainWord         = "toolchain"
	keptFields            = 4
	digitsKept            = 4
	widest                = 44 // of a name, in the table
	permille, fullPercent = 1000, 100
)

func (f figure) key() string { return f.name + " " + f.unit }

// settle rounds the value as the file does.
func (f figure) settle() figure {
	scale := math.Pow10(digitsKept)
	f.value = math.Round(f.value*scale) / scale
	return f
}

// skip marks figures that this machine cannot count. It matches a figure by its unit, and by its
// name or a path prefix of its name.
type skip struct {
	name, unit string // "" stands for any
	reason     string
}

func (s skip) covers(f figure) bool {
	return (s.unit == "" || s.unit == f.unit) &&
		(f.name == s.name || s.name == "" || strings.HasPrefix(f.name, s.name+"/"))
}

// counts is a set of figures: those of this machine, or the expected ones of the file.
type counts struct {
	toolchain string
	figures   []figure
	skips     []skip
	problems  []string // of single figures
}

func (c *counts) find(key string) (figure, bool) {
	for _, f := range c.figures {
		if f.key() == key {
			return f, true
		}
	}
	return figure{}, false
}

func (c *counts) skipped(f figure) bool {
	return slices.ContainsFunc(c.skips, func(s skip) bool { return s.covers(f) })
}

// thisToolchain returns what instructions depend on besides the code.
func thisToolchain() string { return runtime.Version() + " " + runtime.GOARCH }

const keptHead = `# Counts that do not depend on the machine. make bench-check compares them, with UPDATE=1 it writes this file.
# Fields: name, unit, count, tolerance. Instructions are compared only with the same toolchain.
`

// readKept reads the expected counts.
func readKept(path string) (counts, error) {
	text, err := os.ReadFile(path)
	if os.IsNotExist(err) {
		return counts{}, err
	} else if err != nil {
		return counts{}, fmt.Errorf("read the expected counts: %w", err)
	}
	var c counts
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		if fields[0] == toolchainWord {
			c.toolchain = strings.Join(fields[1:], " ")
			continue
		}
		f, err := parseKept(fields)
		if err == nil {
			if _, twice := c.find(f.key()); twice {
				err = fmt.Errorf("%s is there twice: leave one", f.key())
			}
		}
		if err != nil {
			return counts{}, fmt.Errorf("%s:%d: %w", path, number, err)
		}
		c.figures = append(c.figures, f)
	}
	return c, nil
}

func parseKept(fields []string) (f figure, err error) {
	if len(fields) != keptFields {
		return f, fmt.Errorf("%d fields: want %d: name, unit, count, tolerance", len(fields),
			keptFields)
	}
	f.name, f.unit = fields[0], fields[1]
	f.value, err = strconv.ParseFloat(fields[2], 64)
	if err != nil {
		return f, fmt.Errorf("%q is no count: want a number", fields[2])
	}
	if fields[3] == "exact" {
		return f, nil
	}
	percent, ok := strings.CutSuffix(fields[3], "%")
	share, err := strconv.ParseFloat(percent, 64)
	if !ok || err != nil || share < 0 {
		return f, fmt.Errorf("%q: want exact, or a percentage as 2%%", fields[3])
	}
	f.tolerance = share / fullPercent
	return f, nil
}

// writeKept writes the expected counts.
func writeKept(path string, c counts) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s%s %s\n\n", keptHead, toolchainWord, c.toolchain)
	for _, f := range c.figures {
		fmt.Fprintf(&b, "%-*s %-16s %12s %6s\n", widest, f.name, f.unit, numberText(f.value),
			toleranceText(f.tolerance))
	}
	return os.WriteFile(path, []byte(b.String()), 0o644)
}

func numberText(x float64) string { return strconv.FormatFloat(x, 'f', -1, 64) }

func toleranceText(share float64) string {
	if share == exact {
		return "exact"
	}
	return numberText(math.Round(share*fullPercent*permille)/permille) + "%"
}

// Package helptest checks that the help of every command can be read in a minute.
package helptest

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Limits on the output of --help.
const (
	columns      = 80 // of all lines but those of flags, which a terminal wraps
	screen       = 45 // lines in all
	maxProse     = 8  // lines of the summary that are not in a table
	maxSummary   = 26 // all its lines
	maxExamples  = 10 // lines
	maxUngrouped = 10 // flags
	maxCommon    = 10 // flags of the first group
)

// maxBeforeFlags limits the lines that the command "help" prints before the flags.
const maxBeforeFlags = 60

// Check checks the help of all commands of a program. newRoot returns a new root command.
func Check(t *testing.T, newRoot func() *cobra.Command) {
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		t.Run(c.CommandPath(), func(t *testing.T) {
			path := strings.Fields(c.CommandPath())[1:]
			help := Output(t, newRoot(), append(path, "--help")...)
			if n := strings.Count(help, "\n"); n > screen {
				t.Errorf("--help has %d lines, want at most %d", n, screen)
			}
			text, _, _ := strings.Cut(help, "\nFlags:\n")
			checkText(t, text)
			whole := Output(t, newRoot(), append([]string{"help"}, path...)...)
			_, flags, _ := strings.Cut(whole, "\nFlags:\n")
			checkFlags(t, c, flags)
			checkExamples(t, c, newRoot)
			checkLength(t, whole)
		})
		for _, below := range c.Commands() {
			if below.IsAvailableCommand() {
				visit(below)
			}
		}
	}
	visit(newRoot())
	checkReferences(t, newRoot())
}

// checkReferences checks that each command exists to whose help the manual sends its reader.
func checkReferences(t *testing.T, root *cobra.Command) {
	pages, _ := filepath.Glob("../../docs/*.md")
	if len(pages) == 0 {
		t.Fatal("the manual is not in ../../docs")
	}
	reference := regexp.MustCompile("`" + root.Name() + `\s+help\s+([a-z\s-]+)` + "`")
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range reference.FindAllStringSubmatch(string(text), -1) {
			_, rest, err := root.Find(strings.Fields(match[1]))
			if err != nil || len(rest) > 0 {
				t.Errorf("%s: %s names no command", page, match[0])
			}
		}
	}
}

// Output returns the help that a program prints for these arguments.
func Output(t *testing.T, root *cobra.Command, args ...string) string {
	t.Helper()
	var out strings.Builder
	root.SetOut(&out)
	root.SetArgs(args)
	if err := root.Execute(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func checkText(t *testing.T, text string) {
	for line := range strings.SplitSeq(text, "\n") {
		if utf8.RuneCountInString(line) > columns {
			t.Errorf("a line has more than %d columns:\n%s", columns, line)
		}
	}
	summary, _, _ := strings.Cut(text, "\n\nUsage:\n")
	lines := strings.Split(summary, "\n")
	prose := 0
	for _, line := range lines {
		if line != "" && line[0] != ' ' {
			prose++
		}
	}
	if prose > maxProse || len(lines) > maxSummary {
		t.Errorf("the summary has %d lines of prose and %d in all, want at most %d and %d: put "+
			"the rest after usage.More", prose, len(lines), maxProse, maxSummary)
	}
}

// checkLength checks the whole help of a command, which includes the details.
func checkLength(t *testing.T, help string) {
	text, _, _ := strings.Cut(help, "Flags:\n")
	if n := strings.Count(text, "\n"); n > maxBeforeFlags {
		t.Errorf("the help has %d lines before its flags, want at most %d: move the rare cases "+
			"to a reference page in docs", n, maxBeforeFlags)
	}
}

var flagLine = regexp.MustCompile(`(?m)^  (?:-\w, |    )--([\w-]+)`)

func flagsIn(text string) (names []string) {
	for _, match := range flagLine.FindAllStringSubmatch(text, -1) {
		names = append(names, match[1])
	}
	return names
}

func checkFlags(t *testing.T, c *cobra.Command, text string) {
	listed := flagsIn(text)
	isListed := func(f *pflag.Flag) {
		if !f.Hidden && !slices.Contains(listed, f.Name) {
			t.Errorf("--%s is not listed", f.Name)
		}
	}
	c.LocalFlags().VisitAll(isListed)
	c.InheritedFlags().VisitAll(isListed)
	if len(listed) <= maxUngrouped {
		return
	}
	first, _, _ := strings.Cut(text, "\n\n")
	if !strings.HasPrefix(first, " Common:\n") || len(flagsIn(first)) > maxCommon {
		t.Fatalf("%d flags do not begin with a group Common of at most %d: see usage.GroupFlags",
			len(listed), maxCommon)
	}
	_, other, _ := strings.Cut(text, "\n Other:\n")
	for _, name := range flagsIn(other) {
		if name != "help" {
			t.Errorf("--%s is in no group: see usage.GroupFlags", name)
		}
	}
}

// separator matches what ends a command in a shell.
var separator = regexp.MustCompile(`\n| (&&|\||>|#) `)

func checkExamples(t *testing.T, c *cobra.Command, newRoot func() *cobra.Command) {
	if n := strings.Count(c.Example, "\n") + 1; n > maxExamples {
		t.Errorf("the examples have %d lines, want at most %d", n, maxExamples)
	}
	isShown := false
	for _, line := range separator.Split(strings.ReplaceAll(c.Example, "\\\n", ""), -1) {
		words := strings.Fields(line)
		start := slices.Index(words, c.Root().Name())
		if start < 0 {
			continue
		}
		called, err := parse(newRoot(), words[start+1:])
		if err != nil {
			t.Errorf("%s: %v", line, err)
		}
		isShown = isShown || strings.HasPrefix(called.CommandPath()+" ", c.CommandPath()+" ")
	}
	if !isShown {
		t.Error("no example calls the command")
	}
}

// parse checks a command line as cobra does before it runs the command.
func parse(root *cobra.Command, args []string) (*cobra.Command, error) {
	c, args, err := root.Find(args)
	if err != nil {
		return c, err
	}
	if err := c.ParseFlags(args); err != nil {
		return c, err
	}
	return c, errors.Join(c.ValidateArgs(c.Flags().Args()), c.ValidateRequiredFlags(),
		c.ValidateFlagGroups())
}

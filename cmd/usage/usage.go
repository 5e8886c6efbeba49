// Package usage is what the commands of all programs have in common: they answer wrong arguments
// with what would be right, read flags from the environment, and write manual pages and
// completions.
package usage

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"wirepaxos/paxos/host"
)

// Complete completes a program that has all its commands.
func Complete(root *cobra.Command) {
	root.CompletionOptions.HiddenDefaultCmd = true
	root.SilenceUsage, root.SilenceErrors = true, true
	build, commit := host.ReadBuild()
	root.Version = strings.TrimSpace(build + " " + commit)
	root.AddCommand(newShare())
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return fmt.Errorf("%w: `%s --help` lists the flags", err, c.CommandPath())
	})
	explainArgs(root)
	root.PersistentPreRunE = readEnvironment
	root.SetUsageTemplate(root.UsageTemplate() + "\n" + environmentText(root))
}

func explainArgs(c *cobra.Command) {
	for _, below := range c.Commands() {
		explainArgs(below)
	}
	if !c.Runnable() { // cobra would show the help, and call that a success
		c.Args, c.RunE = noSuchCommand, func(c *cobra.Command, _ []string) error { return c.Help() }
	} else if check := c.Args; check != nil {
		c.Args = func(c *cobra.Command, args []string) error {
			if err := check(c, args); err != nil {
				return fmt.Errorf("%w: %s", err, howTo(c))
			}
			return nil
		}
	}
}

// noSuchCommand refuses what is no command of a group.
func noSuchCommand(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	const typos = 2
	c.SuggestionsMinimumDistance = typos
	meant := ""
	if like := c.SuggestionsFor(args[0]); len(like) > 0 {
		meant = fmt.Sprintf("did you mean `%s %s`? ", c.CommandPath(), like[0])
	}
	return fmt.Errorf("unknown command %q: %s`%s --help` lists the commands", args[0], meant,
		c.CommandPath())
}

// howTo says how a command is called, with its first example.
func howTo(c *cobra.Command) string {
	text := fmt.Sprintf("want `%s`", c.UseLine())
	for line := range strings.Lines(c.Example) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, c.CommandPath()) {
			text += fmt.Sprintf(", such as `%s`", line)
			break
		}
	}
	if strings.Contains(c.Use, "SOCKET") {
		text += "; SOCKET is what the process was given with --control"
	}
	return text
}

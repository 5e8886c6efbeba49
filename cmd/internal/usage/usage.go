// Package usage serves only the programs of this module. It gives their commands help texts, usage
// errors, flags from the environment, manual pages and shell completions.
package usage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"wirepaxos/paxos/host"
)

// Complete adds these features to a root command. Call it after all subcommands are added.
func Complete(root *cobra.Command) {
	root.CompletionOptions.HiddenDefaultCmd = true
	root.SilenceUsage, root.SilenceErrors = true, true
	build, commit := host.ReadBuild()
	root.Version = strings.TrimSpace(build + " " + commit)
	root.AddCommand(newShare())
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return fmt.Errorf("%w: `%s` lists the flags", err, helpCommand(c))
	})
	explainArgs(root)
	makeDecimal(root)
	root.PersistentPreRunE = readEnvironment
	root.SetHelpFunc(showHelp)
	root.InitDefaultHelpCmd()
	for _, c := range root.Commands() {
		if c.Name() == "help" {
			c.Args = noSuchTopic
		}
	}
}

// noSuchTopic rejects the help of an unknown command. Cobra would show that of its parent.
func noSuchTopic(help *cobra.Command, args []string) error {
	parent, rest, _ := help.Root().Find(args)
	if len(rest) == 0 || !parent.HasSubCommands() {
		return nil
	}
	if named := helpCommandsOf(help.Root(), rest[0]); named != nil {
		return fmt.Errorf("unknown help topic %q: did you mean %s?", strings.Join(args, " "),
			strings.Join(named, " or "))
	}
	return noSuchCommand(parent, rest)
}

// helpCommandsOf returns the quoted help command of each command below c that has the given name.
func helpCommandsOf(c *cobra.Command, name string) (all []string) {
	for _, below := range c.Commands() {
		if !below.IsAvailableCommand() {
			continue
		}
		if below.Name() == name {
			all = append(all, "`"+helpCommand(below)+"`")
		}
		all = append(all, helpCommandsOf(below, name)...)
	}
	return all
}

// Group lists the named subcommands under the next heading of the help.
func Group(root *cobra.Command, heading string, names ...string) {
	root.AddGroup(&cobra.Group{ID: heading, Title: heading + ":"})
	for _, c := range root.Commands() {
		if slices.Contains(names, c.Name()) {
			c.GroupID = heading
		}
	}
}

// onlyGroups is the annotation of a command that does nothing but group others.
const onlyGroups = "only_groups"

func explainArgs(c *cobra.Command) {
	for _, below := range c.Commands() {
		explainArgs(below)
	}
	if !c.Runnable() { // cobra would show the help, and call that a success
		c.Args, c.RunE = noSuchCommand, func(c *cobra.Command, _ []string) error { return c.Help() }
		annotate(c, onlyGroups, "true")
	} else if check := c.Args; check != nil {
		c.Args = func(c *cobra.Command, args []string) error {
			if err := check(c, args); err != nil {
				return fmt.Errorf("%w: %s", err, howTo(c))
			}
			return nil
		}
	}
}

// noSuchCommand rejects an unknown subcommand.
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
	return fmt.Errorf("unknown command %q: %s`%s` lists the commands", args[0], meant,
		helpCommand(c))
}

// helpCommand returns the command that prints the whole help of c.
func helpCommand(c *cobra.Command) string {
	return c.Root().Name() + " help" + strings.TrimPrefix(c.CommandPath(), c.Root().Name())
}

// annotate appends to an annotation.
func annotate(c *cobra.Command, name, text string) {
	if c.Annotations == nil {
		c.Annotations = map[string]string{}
	}
	c.Annotations[name] += text
}

// howTo says how a command is called, with its first example.
func howTo(c *cobra.Command) string {
	text := fmt.Sprintf("want `%s`", c.UseLine())
	for line := range strings.Lines(strings.ReplaceAll(c.Example, "\\\n", "")) {
		line, _, _ = strings.Cut(line, " # ")
		line = strings.Join(strings.Fields(line), " ")
		if strings.HasPrefix(line, c.CommandPath()) {
			text += fmt.Sprintf(", such as `%s`", line)
			break
		}
	}
	return text
}

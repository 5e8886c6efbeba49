package usage

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// flagGroups is the annotation of a command that has a line "HEADING:FLAG FLAG" for each group.
const flagGroups = "flag_groups"

// GroupFlags lists flags under the next heading of a command's help, in the order of names, which
// blanks separate. It skips the flags that the command does not have, or has in an earlier group.
// So commands that share flags can share groups.
func GroupFlags(c *cobra.Command, heading, names string) {
	annotate(c, flagGroups, heading+":"+strings.Join(strings.Fields(names), " ")+"\n")
}

// flagLists returns a list of a command's flags for each group, and one of those in no group. Where
// they do not fit a screen, --help leaves out the last ones. It wraps the texts at width, unless
// that is 0.
func flagLists(c *cobra.Command, width int) []string {
	c.InitDefaultHelpFlag()
	all := pflag.NewFlagSet("", pflag.ContinueOnError)
	all.AddFlagSet(c.LocalFlags())
	all.AddFlagSet(c.InheritedFlags())
	listed := map[string]bool{}
	list := func(names []string) string {
		group := pflag.NewFlagSet("", pflag.ContinueOnError)
		group.SortFlags = false
		for _, name := range names {
			if all.Lookup(name) != nil && !listed[name] {
				listed[name] = true
				group.AddFlag(all.Lookup(name))
			}
		}
		return group.FlagUsagesWrapped(width)
	}
	var parts []string
	for line := range strings.Lines(c.Annotations[flagGroups]) {
		heading, names, _ := strings.Cut(line, ":")
		parts = append(parts, titled(" "+heading, list(strings.Fields(names))))
	}
	var names []string
	all.VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	rest := list(names)
	if parts != nil {
		rest = titled(" Other", rest)
	}
	return withoutEmpty(append(parts, rest))
}

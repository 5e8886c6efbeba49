package usage

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
)

// More divides the Long text of a command. --help shows the summary before it. The command "help"
// and the manual page also show the details after it.
const More = "\n\f\n"

// columns is the width of a help text.
const columns = 80

// screen is the number of lines that --help may have.
const screen = 45

// showHelp prints the help of a command. It has everything if the command "help" asks for it.
func showHelp(c *cobra.Command, _ []string) {
	out := c.OutOrStdout()
	summary, details := describe(c)
	page := func(text, commands, flags, end string) string {
		return joinParts(text, titled("Usage", synopsis(c)), titled("Examples", c.Example),
			commands, titled("Flags", flags), end)
	}
	commands, flags := commandLists(c), flagLists(c, terminalWidth(out))
	if c.CalledAs() == "" {
		fmt.Fprintln(out, page(joinParts(summary, details), joinParts(commands...),
			joinParts(flags...), environmentText(c.Root())))
		return
	}
	end := footer(c, details != "", "")
	brief := page(summary, joinParts(commands...), joinParts(flags...), end)
	for strings.Count(brief, "\n") >= screen && (len(flags) > 1 || len(commands) > 1) {
		omitted := " and all flags"
		if len(flags) > 1 {
			flags = flags[:len(flags)-1]
		} else {
			commands = commands[:len(commands)-1]
			omitted = " and all commands"
		}
		brief = page(summary, joinParts(commands...), joinParts(flags...), footer(c, true, omitted))
	}
	fmt.Fprintln(out, brief)
}

// footer returns the last lines of --help. omitted names what it lacks besides the details.
func footer(c *cobra.Command, hasMore bool, omitted string) (text string) {
	if !c.HasAvailableSubCommands() {
		text = environmentHint(c.Root())
	}
	if hasMore {
		text += fmt.Sprintf("For the details%s: %s\n", omitted, helpCommand(c))
	}
	return text
}

// describe returns the summary and the details of a command.
func describe(c *cobra.Command) (summary, details string) {
	summary, details, _ = strings.Cut(c.Long, More)
	return refill(cmp.Or(summary, c.Short+".")), refill(details)
}

// synopsis returns the ways to call a command.
func synopsis(c *cobra.Command) string {
	c.InitDefaultHelpFlag()
	below := "  " + c.CommandPath() + " [command]"
	switch {
	case c.Annotations[onlyGroups] != "":
		return below
	case c.HasAvailableSubCommands():
		return "  " + c.UseLine() + "\n" + below
	}
	return "  " + c.UseLine()
}

// commandLists returns a list of the commands below c for each heading of Group. Where they do not
// fit a screen, --help leaves out the last ones.
func commandLists(c *cobra.Command) []string {
	rows := map[string]string{}
	for _, below := range c.Commands() {
		if below.IsAvailableCommand() {
			rows[below.GroupID] += fmt.Sprintf("  %-11s %s\n", below.Name(), below.Short)
		}
	}
	var parts []string
	for _, group := range c.Groups() {
		parts = append(parts, titled(group.ID, rows[group.ID]))
	}
	return withoutEmpty(append(parts, titled("Commands", rows[""])))
}

func withoutEmpty(parts []string) []string {
	return slices.DeleteFunc(parts, func(part string) bool { return part == "" })
}

func titled(title, text string) string {
	if text == "" {
		return ""
	}
	return title + ":\n" + text
}

// joinParts puts an empty line between the parts that are not empty.
func joinParts(parts ...string) string {
	var all []string
	for _, part := range parts {
		part = strings.Trim(part, "\n")
		if part != "" {
			all = append(all, part)
		}
	}
	return strings.Join(all, "\n\n")
}

// refill breaks the lines of each paragraph anew if one of them is too long. It leaves paragraphs
// with indented lines alone, since those are tables.
func refill(text string) string {
	paragraphs := strings.Split(strings.Trim(text, "\n"), "\n\n")
	for i, paragraph := range paragraphs {
		isTable := strings.Contains("\n"+paragraph, "\n ")
		if !isTable && longestLine(paragraph) > columns {
			paragraphs[i] = fill(strings.Fields(paragraph))
		}
	}
	return strings.Join(paragraphs, "\n\n")
}

func longestLine(text string) (longest int) {
	for line := range strings.SplitSeq(text, "\n") {
		longest = max(longest, utf8.RuneCountInString(line))
	}
	return longest
}

func fill(words []string) string {
	lines := []string{words[0]}
	for _, word := range words[1:] {
		last := &lines[len(lines)-1]
		if utf8.RuneCountInString(*last+" "+word) <= columns {
			*last += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return strings.Join(lines, "\n")
}

// terminalWidth returns the columns of a terminal. It returns 0 for a pipe or a file, where each
// flag keeps to one line for grep.
func terminalWidth(out io.Writer) int {
	f, isFile := out.(*os.File)
	if !isFile {
		return 0
	}
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0
	}
	return int(size.Col)
}

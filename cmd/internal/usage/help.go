package usage

import (
	"cmp"
	"fmt"
	"io"
	"os"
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

// showHelp prints the help of a command. It has the details if the command "help" asks for it.
func showHelp(c *cobra.Command, _ []string) {
	isBrief := c.CalledAs() != ""
	text, details := describe(c)
	environment := environmentText(c.Root())
	switch {
	case !isBrief:
		text = joinParts(text, details)
	case details != "":
		path := strings.TrimPrefix(c.CommandPath(), c.Root().Name())
		environment = fmt.Sprintf("%sFor the details: %s help%s\n", environmentHint(c.Root()),
			c.Root().Name(), path)
	default:
		environment = environmentHint(c.Root())
	}
	out := c.OutOrStdout()
	fmt.Fprintln(out, joinParts(
		text,
		titled("Usage", synopsis(c)),
		titled("Examples", c.Example),
		commandList(c),
		titled("Flags", flagList(c, terminalWidth(out))),
		environment,
	))
}

// describe returns the summary and the details of a command.
func describe(c *cobra.Command) (summary, details string) {
	summary, details, _ = strings.Cut(c.Long, More)
	return refill(cmp.Or(summary, c.Short+".")), refill(details)
}

// synopsis returns the ways to call a command.
func synopsis(c *cobra.Command) string {
	c.InitDefaultHelpFlag()
	text := "  " + c.UseLine()
	if c.HasAvailableSubCommands() {
		text += "\n  " + c.CommandPath() + " [command]"
	}
	return text
}

// commandList lists the commands below c, under the headings of Group.
func commandList(c *cobra.Command) string {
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
	return joinParts(append(parts, titled("Commands", rows[""]))...)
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

package usage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
)

// newShare returns the command that writes manual pages and completions, for `make install` and
// packages.
func newShare() *cobra.Command {
	return &cobra.Command{
		Use: "share DIR", Hidden: true, Args: cobra.ExactArgs(1),
		Short: "Write manual pages and completions below DIR, such as /usr/share",
		RunE:  func(c *cobra.Command, args []string) error { return share(c.Root(), args[0]) },
	}
}

func share(root *cobra.Command, dir string) (err error) {
	name := root.Name()
	for path, write := range map[string]func(path string) error{
		"bash-completion/completions/" + name: func(path string) error {
			return root.GenBashCompletionFileV2(path, true)
		},
		"fish/vendor_completions.d/" + name + ".fish": func(path string) error {
			return root.GenFishCompletionFile(path, true)
		},
		"zsh/site-functions/_" + name: root.GenZshCompletionFile,
		"man/man1": func(path string) error {
			return errors.Join(os.MkdirAll(path, 0o755), writePages(root, path))
		},
	} {
		path = filepath.Join(dir, path)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), write(path))
	}
	return err
}

// writePages writes a manual page for a command, and for each below it.
func writePages(c *cobra.Command, dir string) error {
	name := strings.ReplaceAll(c.CommandPath(), " ", "-")
	err := os.WriteFile(filepath.Join(dir, name+".1"), []byte(page(c)), 0o644)
	for _, below := range c.Commands() {
		if below.IsAvailableCommand() {
			err = errors.Join(err, writePages(below, dir))
		}
	}
	return err
}

// page returns a command's manual page in man(7) format. It preserves line breaks, because help
// texts may contain tables.
func page(c *cobra.Command) string {
	var b strings.Builder
	name := strings.ReplaceAll(c.CommandPath(), " ", "-")
	fmt.Fprintf(&b, ".TH %q 1 \"\" wirepaxos\n.SH NAME\n%s \\- %s\n", strings.ToUpper(name),
		escape(name), escape(c.Short))
	summary, details := describe(c)
	for _, s := range []struct{ title, text string }{
		{"SYNOPSIS", synopsis(c)}, {"DESCRIPTION", joinParts(summary, details)},
		{"COMMANDS", joinParts(commandLists(c)...)},
		{"OPTIONS", joinParts(flagLists(c, columns)...)},
		{"ENVIRONMENT", environmentText(c.Root())}, {"EXAMPLES", c.Example},
	} {
		if text := strings.Trim(s.text, "\n"); text != "" {
			fmt.Fprintf(&b, ".SH %s\n.nf\n%s\n.fi\n", s.title, escape(text))
		}
	}
	if c.HasParent() {
		fmt.Fprintf(&b, ".SH SEE ALSO\n.BR %s (1)\n",
			escape(strings.ReplaceAll(c.Parent().CommandPath(), " ", "-")))
	}
	return b.String()
}

// escape keeps roff from reading text as its own requests.
func escape(text string) string {
	text = strings.ReplaceAll(text, `\`, `\e`)
	text = strings.ReplaceAll(text, "-", `\-`)
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if strings.HasPrefix(line, ".") || strings.HasPrefix(line, "'") {
			lines[i] = `\&` + line
		}
	}
	return strings.Join(lines, "\n")
}

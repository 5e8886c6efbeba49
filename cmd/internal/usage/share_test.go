//go:build system || long

package usage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/helptest"
)

// --help has the summary. The command "help" and the manual page have the details too.
func TestSummaryAndDetails(t *testing.T) {
	newRoot := func() *cobra.Command {
		root := &cobra.Command{Use: "x"}
		y := &cobra.Command{Use: "y", Long: "Summary." + More + strings.Repeat("detail ", 20),
			Run: func(*cobra.Command, []string) {}}
		for _, name := range []string{"a", "b", "c", "d"} {
			y.Flags().Bool(name, false, "text")
		}
		GroupFlags(y, "Common", "c a")
		GroupFlags(y, "Empty", "a missing")
		GroupFlags(y, "Rare", "a b")
		root.AddCommand(y)
		Complete(root)
		return root
	}
	const flags = " Common: --c text --a text Rare: --b text Other: --d text -h, --help"
	y, _, _ := newRoot().Find([]string{"y"})
	for _, c := range []struct {
		name, text string
		hasDetails bool
	}{
		{"--help", helptest.Output(t, newRoot(), "y", "--help"), false},
		{"help", helptest.Output(t, newRoot(), "help", "y"), true},
		{"page", strings.ReplaceAll(page(y), `\-`, "-"), true},
	} {
		words := strings.Join(strings.Fields(c.text), " ")
		if !strings.Contains(words, "Summary.") || !strings.Contains(words, flags) {
			t.Errorf("%s lacks the summary or the groups:\n%s", c.name, c.text)
		}
		hasDetails := strings.Contains(c.text, "detail\ndetail")
		hasPointer := strings.Contains(words, "details: x help y")
		if hasDetails != c.hasDetails || hasPointer == c.hasDetails {
			t.Errorf("%s: want details %v, else a pointer:\n%s", c.name, c.hasDetails, c.text)
		}
	}
}

// A manual page has what the command tells, and roff does not take its text for requests.
func TestPage(t *testing.T) {
	root := &cobra.Command{Use: "x"}
	y := &cobra.Command{Use: "y A", Short: "Does it", Long: "Does it.\n\n.dot", Example: `  x y \ --z`,
		RunE: func(*cobra.Command, []string) error { return nil }}
	y.Flags().Bool("z", false, "zeal")
	below := &cobra.Command{Use: "below", Short: "Deeper", RunE: y.RunE}
	y.AddCommand(below)
	root.AddCommand(y)
	Complete(root)
	dir := t.TempDir()
	root.SetArgs([]string{"share", dir})
	if err := root.Execute(); err != nil {
		t.Fatal(err)
	}
	read := func(path string) string {
		text, err := os.ReadFile(filepath.Join(dir, path))
		if err != nil {
			t.Error(err)
		}
		return string(text)
	}
	text := read("man/man1/x-y.1")
	for _, want := range []string{".SH NAME\nx\\-y \\- Does it\n", "\n  x y A [flags]\n", "\n\\&.dot\n",
		`x y \e \-\-z`, "  below       Deeper\n", " \\-\\-z      zeal\n", ".BR x (1)"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in:\n%s", want, text)
		}
	}
	for _, path := range []string{"man/man1/x.1", "man/man1/x-y-below.1",
		"bash-completion/completions/x", "fish/vendor_completions.d/x.fish", "zsh/site-functions/_x"} {
		read(path)
	}
	if _, err := os.Stat(filepath.Join(dir, "man/man1/x-share.1")); err == nil {
		t.Error("a hidden command has a page")
	}
}

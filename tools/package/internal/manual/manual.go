// Package manual reads the commands of the manual's pages, so that tests can run them as printed.
package manual

import (
	"fmt"
	"os"
	"strings"
)

// Commands returns the indented lines between a heading of a page and the next heading, without
// their comments. It fails unless there are want lines, so a caller notices a new command.
func Commands(page, heading string, want int) (lines []string, err error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return nil, err
	}
	_, section, _ := strings.Cut(string(text), heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	for line := range strings.Lines(strings.ReplaceAll(section, "\\\n", "")) {
		if strings.HasPrefix(line, "    ") {
			line, _, _ = strings.Cut(line, " # ")
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	if len(lines) != want {
		return nil, fmt.Errorf("%s has %d commands below %q, and this test knows %d", page,
			len(lines), heading, want)
	}
	return lines, nil
}

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// link matches a Markdown link to another file of the repository: its text, path and anchor.
var link = regexp.MustCompile(`\[([^\]]+)\]\(([^):#]+)(#[^)]*)?\)`)

// relink points the links of all packaged pages at the places where the package puts their targets.
// A link to a file that is not packaged becomes its text.
func (b *builder) relink() error {
	installed := map[string]string{}
	for _, c := range b.contents {
		installed[c.Source] = c.Destination
	}
	for i, c := range b.contents {
		if !strings.HasSuffix(c.Source, ".md") {
			continue
		}
		page, err := os.ReadFile(c.Source)
		if err != nil {
			return err
		}
		text := link.ReplaceAllStringFunc(string(page), func(old string) string {
			parts := link.FindStringSubmatch(old)
			target, ok := installed[filepath.Join(filepath.Dir(c.Source), parts[2])]
			path, err := filepath.Rel(filepath.Dir(c.Destination), target)
			if !ok || err != nil {
				return parts[1]
			}
			return fmt.Sprintf("[%s](%s%s)", parts[1], path, parts[3])
		})
		c.Source = filepath.Join(b.stage, fmt.Sprint(i, ".md"))
		if err := os.WriteFile(c.Source, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

package feature

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// A wrong number makes replicas differ, and a reviewer cannot tell a wrong number from a right one.
func TestLevelsAreComparedByName(t *testing.T) {
	byNumber := regexp.MustCompile(`(\.[lL]evel|\bif level|&& level|\|\| level) [<>]=? [1-9]`)
	const logLevel = "case level < 0 || level > 3:" // of redis.log
	tree := os.DirFS("../..")
	files := 0
	err := fs.WalkDir(tree, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		files++
		text, err := fs.ReadFile(tree, path)
		for line := range strings.Lines(string(text)) {
			line = strings.TrimSpace(line)
			if byNumber.MatchString(line) && line != logLevel {
				t.Errorf("%s: use a constant of package feature in: %s", path, line)
			}
		}
		return err
	})
	if err != nil || files == 0 {
		t.Fatalf("read %d files: %v", files, err)
	}
}

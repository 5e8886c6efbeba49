package debian

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// form is a format of apt's sources.
type form struct {
	separator string // of the entries
	// matches entries of Debian's archive or a mirror, which by convention is a folder named debian
	debian *regexp.Regexp
	suites *regexp.Regexp // matches an entry's suites; group 1 captures the text before them
}

var oneLine = regexp.MustCompile(`^(\s*deb\s+(?:\[[^]]*\]\s+)?\S+/debian/?\s+)\S+`)

var forms = map[string]form{
	".list": {"\n", oneLine, oneLine},
	".sources": {"\n\n", regexp.MustCompile(`(?m)^URIs:.*/debian/?\s*$`),
		regexp.MustCompile(`(?m)^(Suites:\s*).*`)},
}

// unused matches a deb822 entry that is disabled or source-only.
var unused = regexp.MustCompile(`(?mi)^(Types:\s*deb-src|Enabled:\s*no)\s*$`)

// copySources copies the Debian archive's apt source entries between two folders, and returns their
// number. It adds a copy of the first entry for each of suites, which are separated by blanks.
func copySources(from, to, suites string) (found int, err error) {
	files, err := filepath.Glob(filepath.Join(from, "sources.list.d", "*"))
	if err != nil {
		return 0, err
	}
	for _, name := range append([]string{filepath.Join(from, "sources.list")}, files...) {
		text, err := os.ReadFile(name)
		f, ok := forms[filepath.Ext(name)]
		if !ok || errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return 0, err
		}
		var kept []string
		for entry := range strings.SplitSeq(string(text), f.separator) {
			if !f.debian.MatchString(entry) || unused.MatchString(entry) {
				continue
			}
			kept = append(kept, entry)
			for suite := range strings.FieldsSeq(suites) {
				kept = append(kept, f.suites.ReplaceAllString(entry, "${1}"+suite))
			}
			suites = ""
			found++
		}
		if err := os.WriteFile(filepath.Join(to, filepath.Base(name)),
			[]byte(strings.Join(kept, f.separator)+"\n"), 0o644); err != nil {
			return 0, err
		}
	}
	return found, nil
}

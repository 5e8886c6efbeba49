// Package password reads password files.
//
// The password is the only line that is neither blank nor a comment, without surrounding
// whitespace. Each line "take PASSWORD" after the first line adds one, as in a key file.
//
// Clients may have been configured with the file's literal text instead, as from "$(cat FILE)". So
// that text is a password too, and a warning says where the two differ.
package password

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"wirepaxos/internal/textfile"
)

const (
	takeWord = "take "
	mark     = "\ufeff" // a byte order mark
	maxBytes = 1 << 20  // of a file, so that a device or a wrong file does not use up the memory
)

// Read returns the passwords that a file accepts, the preferred one first. There is at least one,
// and none is empty. Warnings name the file and a line, and never a part of the text. warn may be
// nil.
func Read(path string, warn func(format string, args ...any)) ([]string, error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) && !strings.ContainsAny(path, "/.") {
		return nil, errors.New("no such file: name a file that has the password, not the password")
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("%w: give it to the user of this process (chown)", err)
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxBytes+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxBytes {
		return nil, fmt.Errorf("%s has over a megabyte: name a file with the password alone", path)
	}
	literal := readLiterally(string(text))
	if literal == nil {
		return nil, fmt.Errorf("%s is empty: write the password into it", path)
	}
	meant, warnings := readLines(text)
	for i := 0; i < len(warnings) && warn != nil; i++ {
		warn("%s: %s", path, warnings[i])
	}
	var all []string
	for _, p := range slices.Concat(meant, literal) {
		if p != "" && !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	return all, nil
}

// readLiterally returns the text up to the first line "take", with and without what editors add,
// and the text after each such word. It returns nil if the first is empty.
func readLiterally(text string) []string {
	parts := strings.Split(text, "\n"+takeWord)
	first := strings.TrimRight(parts[0], "\r\n")
	unmarked := strings.TrimPrefix(first, mark)
	if unmarked == "" {
		return nil
	}
	all := []string{first, unmarked, strings.TrimSpace(unmarked)}
	for _, other := range parts[1:] {
		all = append(all, strings.TrimSpace(other))
	}
	return append(all, strings.TrimRight(text, "\r\n")) // earlier releases knew no "take"
}

// line is a line of a file, without its end.
type line struct {
	number int
	text   string
}

// lines are those of a file, by kind.
type lines struct{ plain, takes, comments, blanks []line }

func split(text string) (all lines) {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	for i, text := range strings.Split(strings.TrimRight(text, "\n"), "\n") {
		l, trimmed := line{i + 1, text}, strings.TrimSpace(text)
		switch {
		case trimmed == "":
			all.blanks = append(all.blanks, l)
		case trimmed[0] == '#':
			all.comments = append(all.comments, l)
		case i > 0 && strings.HasPrefix(text, takeWord):
			all.takes = append(all.takes, l)
		default:
			all.plain = append(all.plain, l)
		}
	}
	return all
}

// readLines returns the passwords as their writer means them, and the warnings.
func readLines(file []byte) (passwords, warnings []string) {
	text := string(textfile.Decode(file))
	all := split(text)
	if len(all.plain) == 0 || slices.ContainsFunc(all.plain, isData) {
		return nil, warnOfWhole(all)
	}
	if len(all.plain) > 1 { // either may be a title, which is easy to guess
		return nil, []string{fmt.Sprintf("line %d is not expected, so the file's literal text is "+
			"the password, with all its lines: write a single line, unless clients send that "+
			`text. A second password is "take PASSWORD"`, all.plain[1].number)}
	}
	own := all.plain[0]
	passwords = []string{strings.TrimSpace(own.text)}
	for _, l := range all.takes {
		passwords = append(passwords, strings.TrimSpace(l.text[len(takeWord):]))
	}
	differs := func(l line, what, advice string) {
		warnings = append(warnings, fmt.Sprintf("line %d %s. The password is line %d alone, but "+
			"the file's literal text is accepted too: %s", l.number, what, own.number, advice))
	}
	const remove = "remove that, unless clients send it"
	switch {
	case len(all.comments) > 0:
		differs(all.comments[0], "is a comment", remove)
	case text != string(file):
		differs(line{number: 1}, "begins with a byte order mark", "save it as UTF-8 without one")
	case own.text != passwords[0]:
		differs(own, "begins or ends with whitespace", remove)
	case len(all.blanks) > 0 && (all.blanks[0].number == 1 || all.blanks[0].text != ""):
		differs(all.blanks[0], "is blank", remove)
	}
	for i, l := range slices.Concat(all.plain[:1], all.takes) {
		if what := doubtfulPart(passwords[i]); what != "" {
			warnings = append(warnings, fmt.Sprintf("line %d has %s, which is a part of the "+
				"password: remove that, unless clients send it", l.number, what))
		}
	}
	return passwords, warnings
}

// isData reports whether a line belongs to random bytes, PEM or JSON. One line of those may be easy
// to guess, so it must not count as a password.
func isData(l line) bool {
	isControl := func(r rune) bool { return unicode.IsControl(r) && r != '\t' }
	return !utf8.ValidString(l.text) || strings.ContainsFunc(l.text, isControl) ||
		strings.HasPrefix(l.text, "-----BEGIN ") || strings.TrimSpace(l.text) == "{"
}

// warnOfWhole returns the warning for a file of which only the literal text counts. A single word
// may well begin with #, so it gets none.
func warnOfWhole(all lines) []string {
	others := slices.Concat(all.comments, all.plain)
	if len(others) == 1 && (len(all.plain) == 1 || len(strings.Fields(others[0].text)) == 1) {
		return nil
	}
	what := "line 1 is blank"
	if i := slices.IndexFunc(all.plain, isData); i >= 0 {
		what = fmt.Sprintf("line %d is no plain text", all.plain[i].number)
	} else if len(others) > 0 {
		what = fmt.Sprintf("line %d looks like a comment", others[0].number)
	}
	return []string{what + ", and no line looks like a password, so the file's literal text is " +
		"the password: write a single line, unless clients send that text"}
}

// doubtfulPart names a part of a password that its writer may not have meant. The password without
// that part might be easy to guess, so it is not accepted.
func doubtfulPart(p string) string {
	switch {
	case strings.Contains(p, " #") || strings.Contains(p, "\t#"):
		return "text like a comment at its end"
	case len(p) > 2 && p[0] == p[len(p)-1] && (p[0] == '"' || p[0] == '\''):
		return "a pair of quotes"
	}
	return ""
}

package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var (
	// codeBlock matches what pages show as it is: fenced or indented lines.
	codeBlock = regexp.MustCompile("(?ms)^```.*?^```$|^(    |\t)[^\n]*$")
	pageLink  = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading   = regexp.MustCompile(`(?m)^#+ (.+)$`)
)

// checkLinks finds links of a page to files, folders and headings of this repository that are not
// there.
func checkLinks(tree fs.FS, name string, text []byte) []fault {
	var faults []fault
	for i, line := range strings.Split(withoutCode(text), "\n") {
		for _, link := range pageLink.FindAllStringSubmatch(line, -1) {
			if !strings.Contains(link[1], "://") && !leads(tree, name, link[1]) {
				faults = append(faults, fault{path: name, line: i + 1,
					text: fmt.Sprintf("links to %s, which is not there", link[1])})
			}
		}
	}
	return faults
}

// The page that says where things are.
const mapPage = ".github/CONTRIBUTING.md"

// checkMap finds packages that neither mapPage nor usersPage names. Folders below a package belong
// to it.
func checkMap(tree fs.FS) []fault {
	page, err := fs.ReadFile(tree, mapPage)
	if err != nil {
		return nil // the small repositories of tests have none
	}
	forUsers, _ := fs.ReadFile(tree, usersPage) // if it is missing, it names no package
	page = append(page, forUsers...)
	var faults []fault
	for _, top := range layers {
		files, _ := fs.Glob(tree, top+"/*/*.go")
		for _, file := range files {
			folder := path.Dir(file)
			named := bytes.Contains(page, []byte("`"+folder+"`"))
			if !named && path.Base(folder) != "testdata" && !slices.ContainsFunc(faults,
				func(f fault) bool { return f.path == folder }) {
				faults = append(faults, fault{path: folder,
					text: "is not in " + mapPage + ": say there in a line what it is for"})
			}
		}
	}
	return faults
}

// The page whose last section, "Packages", lists the packages for users.
const usersPage = "docs/library.md"

var servesOnly = regexp.MustCompile(`serves\s+only|only\s+serves`)

// checkAudience finds importable packages that are neither listed in usersPage, nor say in the
// first paragraph of their comment whom they serve. comments has each such package, by folder.
func checkAudience(tree fs.FS, comments map[string]string) []fault {
	page, err := fs.ReadFile(tree, usersPage)
	if err != nil {
		return nil // the small repositories of tests have none
	}
	_, table, _ := strings.Cut(string(page), "\n## Packages\n")
	var faults []fault
	for _, folder := range slices.Sorted(maps.Keys(comments)) {
		opening, _, _ := strings.Cut(comments[folder], "\n\n")
		if strings.Contains(table, "`"+folder+"`") == servesOnly.MatchString(opening) {
			faults = append(faults, fault{path: folder, text: "either list it in " + usersPage +
				`, or open its comment with whom it "serves only"`})
		}
	}
	return faults
}

// withoutCode returns a page with its code blocks empty and all lines in their places.
func withoutCode(text []byte) string {
	return string(codeBlock.ReplaceAllFunc(text, func(block []byte) []byte {
		return []byte(strings.Repeat("\n", strings.Count(string(block), "\n")))
	}))
}

// leads reports whether a link in the page from, such as "../a.md#some-words", has a target.
func leads(tree fs.FS, from, link string) bool {
	to, anchor, hasAnchor := strings.Cut(link, "#")
	target := from
	if to != "" {
		target = path.Join(path.Dir(from), to)
	}
	if !hasAnchor {
		_, err := fs.Stat(tree, target)
		return err == nil
	}
	text, err := fs.ReadFile(tree, target)
	if err != nil {
		return false
	}
	for _, title := range heading.FindAllStringSubmatch(withoutCode(text), -1) {
		if anchorOf(title[1]) == anchor {
			return true
		}
	}
	return false
}

// anchorOf returns the name that forges give a heading: "What's new" is whats-new.
func anchorOf(title string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case unicode.IsLetter(r), unicode.IsDigit(r), r == '-', r == '_':
			return unicode.ToLower(r)
		}
		return -1
	}, title)
}

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A block is a block of code in a page.
type block struct {
	page       string // without its folder
	heading    string // the nearest one above, without the signs
	isIndented bool   // as commands are; otherwise it is fenced
	language   string // of its fence
	file       string // NAME, if the block follows "Write `NAME`:" or "Change `NAME`:"
	text       string // without the indentation
}

func (b block) String() string {
	first, _, _ := strings.Cut(b.text, "\n")
	return fmt.Sprintf("%s has the block %q below %q", b.page, first, b.heading)
}

var (
	blockOrHeading = regexp.MustCompile("(?m)^#+ (.*)$" +
		"|(?:(?:Write|Change) `([^`]+)`:\n\n)?^ *```(\\w*)\n((?s:.*?))^ *```$" +
		"|^\n((?:    .*\n)+)")
	indentation = regexp.MustCompile(`(?m)^ +`)
)

// readBlocks returns the blocks of a page in its order.
func readBlocks(t *testing.T, page string) (blocks []block) {
	t.Helper()
	text, err := os.ReadFile(page)
	must(t, err)
	heading := ""
	for _, m := range blockOrHeading.FindAllStringSubmatch(string(text), -1) {
		if m[1] != "" {
			heading = m[1]
			continue
		}
		b := block{page: filepath.Base(page), heading: heading, file: m[2], language: m[3],
			text: m[4]}
		if m[5] != "" {
			b.isIndented = true
			b.text = indentation.ReplaceAllString(m[5], "")
		}
		blocks = append(blocks, b)
	}
	return blocks
}

func writeFile(name, text string) (script string) {
	return fmt.Sprintf("cat > %s <<'END'\n%sEND\n", name, text)
}

// writeFiles returns shell code that writes the files that a page shows.
func writeFiles(t *testing.T, page string) (script string) {
	for _, b := range readBlocks(t, page) {
		if b.file != "" {
			script += writeFile(b.file, b.text)
		}
	}
	return script
}

// guides are the pages whose commands tests run. The tests do what apt, sudo and systemctl would.
// `make kube` runs the commands of kubernetes.md.
var guides = []string{"README.md", "docs/getting-started.md", "docs/library.md", "docs/store.md",
	"docs/cluster-files.md", "docs/operations.md", "docs/upgrading.md", "docs/RUNBOOK.md",
	"docs/latency.md", "docs/nic.md", "docs/fast-path.md", "docs/events.md",
	"docs/store-reference.md", "docs/kubernetes.md"}

// An exception is a block of a guide that no test runs as printed, or only in part.
type exception struct{ page, beginning, why string }

const (
	isOutput   = "it shows output"
	needsRules = "nic steer needs a NIC with steering rules, so the tests only see it refused"
)

var exceptions = []exception{
	{"README.md", "make demo", "it runs these tests, and installs into the machine's /usr/local"},
	{"README.md", "f, err := cluster.FromPeers", "it is an excerpt of the library's guides"},
	{"library.md", "if command.Level >= 1", "it is an excerpt of no program"},
	{"operations.md", "degraded: ", isOutput},
	{"latency.md", "load  values/s", isOutput},
	{"nic.md", "wirepaxos nic tune eth1 --loop-cores", needsRules},
	{"nic.md", "wirepaxos nic tune eth1 --queues", needsRules},
	{"nic.md", "wirepaxos nic steer eth1", needsRules},
	{"nic.md", "wirepaxos cluster check", needsRules},
	{"nic.md", "echo 4 > /sys/kernel/mm/hugepages", "no namespace has hugepages of its own"},
	{"store-reference.md", "paxoskv serve …", "it is an excerpt of a command"},
	{"store-reference.md", "ERR over the work budget", isOutput},
}

func (e exception) matches(b block) bool {
	return e.page == b.page && strings.HasPrefix(strings.TrimSpace(b.text), e.beginning)
}

func (b block) isException() bool {
	return slices.ContainsFunc(exceptions, func(e exception) bool { return e.matches(b) })
}

var namedHeading = regexp.MustCompile(`"##+ ([^"]+)"`)

// followedHeadings returns the headings that tests name. Such a test takes all commands below the
// heading, and either runs them in their order or fails if their number has changed.
func followedHeadings(t *testing.T) map[string]bool {
	headings := map[string]bool{}
	for _, pattern := range []string{"*_test.go", "kube/guide.go", "../../cmd/paxoskv/*_test.go"} {
		paths, err := filepath.Glob(pattern)
		must(t, err)
		for _, path := range paths {
			source, err := os.ReadFile(path)
			must(t, err)
			for _, m := range namedHeading.FindAllStringSubmatch(string(source), -1) {
				headings[m[1]] = true
			}
		}
	}
	return headings
}

// Every block of a guide is run by a test, or is listed as an exception.
func TestGuidesHaveNoUnknownBlocks(t *testing.T) {
	followLibrary(t, libraryPage, 7471) // it fails on a block that it cannot run
	followLibrary(t, fastPathPage, 7471)
	followed := followedHeadings(t)
	var all []block
	for _, page := range guides {
		all = append(all, readBlocks(t, "../../"+page)...)
	}
	for _, b := range all {
		isFollowed := b.isIndented && followed[b.heading]
		isOfLibrary := b.page == "library.md" || b.page == "fast-path.md"
		isRun := isFollowed || b.file != "" || isOfLibrary
		if !isRun && !b.isException() {
			t.Errorf("%v: run it in a test, or add it to the exceptions", b)
		}
	}
	for _, e := range exceptions {
		if !slices.ContainsFunc(all, e.matches) {
			t.Errorf("%s has no block %q: delete the exception (%s)", e.page, e.beginning, e.why)
		}
	}
}

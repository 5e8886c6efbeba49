package main

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"wirepaxos/paxos/cluster"
)

const (
	libraryPage  = "../../docs/library.md"
	fastPathPage = "../../docs/fast-path.md"

	relayPort = "6380"             // in the guides
	python    = "/usr/bin/python3" // the one that finds Debian's modules
)

// A libraryGuide is the result of following a guide of the library, block by block.
type libraryGuide struct {
	script string            // for bash -e
	files  map[string]string // after the page's last change in an editor
}

// followLibrary turns every block of a guide of the library into shell code, in the page's order.
// The code uses nine ports from port on.
func followLibrary(t *testing.T, page string, port int) *libraryGuide {
	t.Helper()
	g := &libraryGuide{files: map[string]string{}}
	write := func(name, text string) {
		g.files[name] = text
		g.script += writeFile(name, text)
	}
	for _, b := range readBlocks(t, page) {
		switch {
		case b.isException():
		case b.language == "diff":
			write(b.file, applyDiff(t, g.files[b.file], b.text))
		case b.file != "":
			write(b.file, strings.ReplaceAll(b.text, relayPort, fmt.Sprint(port+6)))
			if strings.HasSuffix(b.file, "_test.go") && g.files["main.go"] != "" {
				g.script += "go test\n"
			}
		case b.isIndented && b.heading == "AF_XDP and pinned cores":
			// TestLongGuidesOverAFXDP runs these lines on four machines.
		case b.isIndented:
			g.script += checkedCommands(b.text, port)
		case b.heading == "Health checks and metrics":
			listen := fmt.Sprintf(`"127.0.0.1:", %d`, port+4)
			lines := replaceOnce(t, b.text, `":", 9464`, listen)
			const imports = "\t\"wirepaxos/paxos/watch\"\n\t\"wirepaxos/paxos/control\"\n"
			text := replaceOnce(t, g.files["main.go"], "\tselect {\n", lines+"\tselect {\n")
			write("main.go", replaceOnce(t, text, "import (\n", "import (\n"+imports))
		default:
			t.Fatalf("%v: run it here, or add it to the exceptions", b)
		}
	}
	return g
}

var (
	printed    = regexp.MustCompile(`(?m)^(.*?) +# prints (.*)$`)
	addsMember = regexp.MustCompile(`(?m)^(.* members add .*)\nexport PEERS=(.*)$`)
	bootstraps = regexp.MustCompile(`(?m)^wirepaxos admin bootstrap (\S+)$`)
	readsPages = regexp.MustCompile(`(?m)^wirepaxos top .*$`)
)

// checkedCommands returns commands that fail unless they do what the page says.
func checkedCommands(text string, port int) string {
	text = printed.ReplaceAllString(text, `test "$$($1)" = $2`)
	text = addsMember.ReplaceAllString(text, "export PEERS=$2\n"+`[[ $$($1) = *$$PEERS* ]]`)
	text = readsPages.ReplaceAllString(text, `[[ $$($0) = *" learner "* ]]`)
	// A busy machine may start the replica late.
	text = bootstraps.ReplaceAllString(text, "until [ -S $1 ]; do sleep 1; done; $0")
	words := []string{
		// A replica that has ended fails the wait for the cluster, and so does each half of a line.
		" serve &", ` serve & replicas+=" $!";`,
		"do sleep 1", "do for r in $replicas; do kill -0 $r; done; sleep 1",
		" && wait", "; wait; replicas=",
		" && ", "; ",
		"9465", fmt.Sprint(port + 5),
		".txt &", `.txt & replicas+=" $!"`, // so does a follower
		"python3", fmt.Sprintf("until (: </dev/tcp/127.0.0.1/%d); do sleep 1; done; %s", port+6,
			python),
		relayPort, fmt.Sprint(port + 6),
		"fills", fmt.Sprint("fills", port, "-"), // other tests share /dev/shm
	}
	for i := range 4 {
		words = append(words, fmt.Sprint(7471+i), fmt.Sprint(port+i))
	}
	return strings.NewReplacer(words...).Replace(text)
}

// applyDiff applies hunks that are separated by "@@", and have no line numbers.
func applyDiff(t *testing.T, text, diff string) string {
	t.Helper()
	for hunk := range strings.SplitSeq(diff, "@@\n") {
		var before, after string
		for line := range strings.Lines(hunk) {
			if line[0] != '+' {
				before += line[1:]
			}
			if line[0] != '-' {
				after += line[1:]
			}
		}
		text = replaceOnce(t, text, before, after)
	}
	return text
}

func replaceOnce(t *testing.T, text, before, after string) string {
	t.Helper()
	if n := strings.Count(text, before); n != 1 {
		t.Fatalf("the guide's code has %q %d times, want once", before, n)
	}
	return strings.Replace(text, before, after, 1)
}

// guideScript returns shell code that installs the programs and follows the library's guides.
func guideScript(t *testing.T) string {
	install := manualLines(t, "../../docs/getting-started.md", "## Without a checkout", 5)
	first, err := cluster.FreePorts(9)
	must(t, err)
	port := int(first)
	script := "set -x; trap 'kill -9 $(jobs -p) || true' EXIT\n" +
		checkedCommands(strings.Join(install, "\n"), port) + "\ncd ..\npaxoskv --version\n" +
		"top=$PWD\n" + followLibrary(t, libraryPage, port).script +
		"cd $top\n" + followLibrary(t, fastPathPage, port).script
	if err := exec.Command(python, "-c", "import redis").Run(); err != nil {
		script = regexp.MustCompile(`(?m)^.*python\.txt.*$`).ReplaceAllString(script, "")
		t.Cleanup(func() { t.Skip("the follower in Python needs python3-redis: ", err) })
	}
	return strings.ReplaceAll(script, "HOST/PATH", "git.invalid/wirepaxos")
}

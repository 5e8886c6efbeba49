package main

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/bench/netlab"
	"wirepaxos/internal/tier"
)

// A command whose reader goes away after some lines, as `| head -1` does, ends and takes down what
// it built.
func TestReaderGoesAway(t *testing.T) {
	tier.System(t)
	t.Parallel()
	lab := fmt.Sprintf("gone%d", os.Getpid())
	for _, c := range tier.Variants(t, 3, []struct{ line, last string }{
		{line: "demo --duration 600s --proposers 2 --warmup 0s --json r", last: " values/s "},
		{line: "bench latency --duration 60s"},
		{line: "lab run --name " + lab},
		{line: "demo --duration 600s"},
		{line: "demo --duration 600s --transport udp --progress=false"},
		{line: "demo --duration 600s --transport mem"},
		{line: "bench failover --kills 10000"},
		{line: "bench echo --duration 600s"},
	}...) {
		t.Run(strings.ReplaceAll(c.line, " ", ""), func(t *testing.T) {
			netlab.Need(t)
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			p := newProgram(t, strings.Fields(c.line)...)
			p.Cmd.Dir = t.TempDir()
			p.Cmd.Stdout = w
			p.Start()
			w.Close()
			reader := bufio.NewReader(r)
			for text := ""; text == "" || !strings.Contains(text, c.last); {
				text, err = reader.ReadString('\n')
				if err != nil {
					t.Fatalf("it wrote %q: %v", text, err)
				}
			}
			r.Close()
			if status := p.status(); status != 1 && status != 0 {
				t.Errorf("status %d:\n%s", status, p.Stderr.String())
			}
			p.leavesNothing()
			if c.last != "" && readReport(t, filepath.Join(p.Cmd.Dir, "r")).Values == 0 {
				t.Error("the results are lost")
			}
			for _, pattern := range []string{"/run/netns/wp-%s-*", "/run/wirepaxos/lab/%s.*",
				"/run/wirepaxos/cluster/%s"} {
				if left, _ := filepath.Glob(fmt.Sprintf(pattern, lab)); len(left) > 0 {
					// the patterns are sound
					t.Errorf("left behind: %v", left)
				}
			}
		})
	}
}

// interrupted runs a command, and interrupts it some time after it has shown a text. It returns the
// command's JSON. A command that is still warming up saves nothing, and gets more time.
func interrupted(t *testing.T, text string, args ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "r.json")
	for pause := 200 * time.Millisecond; pause < time.Minute; pause *= 3 {
		p := begin(t, append(args, "--json", path)...)
		p.shows(text)
		time.Sleep(pause)
		p.signal(syscall.SIGTERM) // a starting program may have inherited that SIGINT is ignored
		status := p.status()
		p.leavesNothing()
		if saved, err := os.ReadFile(path); err == nil && status == 1 {
			return string(saved)
		}
		t.Logf("after %v: status %d, %s", pause, status, p.Stderr.String())
	}
	t.Fatalf("%v saves nothing, or has another status than 1", args)
	return ""
}

var hasValues = regexp.MustCompile(`"values": [1-9]`).MatchString

func TestInterruptKeepsResults(t *testing.T) {
	tier.System(t)
	t.Parallel()
	const demo = "demo --duration 1h --warmup 0s --rate 500 --idle block "
	const checked = `(?s)"values": [1-9].*"equal": true.*"problems": \[\]`
	for _, c := range tier.Variants(t, 2, []struct{ line, shown, want string }{
		{demo, " values/s ", checked},
		{"bench latency --points ^mem-packed-own --rounds 1000 " + strings.Join(brief, " "), " p50 ",
			`(?s)"values": [1-9].*Interrupted`},
		{demo + "--transport mem", " values/s ", checked},
		{demo + "--transport udp --kill-leader-every 1s", "killed", checked},
		{"bench failover --transport udp --kills 1000 --leader-timeout 50ms", "   1 of 1000",
			`"kills": [1-9]`},
		{"bench core --rounds 4 --size 64" + strings.Repeat(",64", 999), "follower ", `"leader"`},
		{"bench echo --transport udp --idle block --duration 30s", "An echo", `"rounds": [1-9]`},
	}...) {
		words := strings.Fields(c.line)
		t.Run(words[0]+words[1], func(t *testing.T) {
			saved := interrupted(t, c.shown, words...)
			if !regexp.MustCompile(c.want).MatchString(saved) {
				t.Errorf("no %s in:\n%s", c.want, saved)
			}
		})
	}
}

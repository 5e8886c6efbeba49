package main

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/bench/netlab"
	"wirepaxos/internal/longtest"
)

// A command whose reader goes away after some lines, as `| head -1` does, ends and takes down what
// it built.
func TestReaderGoesAway(t *testing.T) {
	t.Parallel()
	lab := fmt.Sprintf("gone%d", os.Getpid())
	for _, c := range longtest.Variants(t, 3, []struct{ line, last string }{
		{line: "demo --duration 600s --proposers 2", last: " values/s "},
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
			p.cmd.Stdout = w
			p.start()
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
				t.Errorf("status %d:\n%s", status, p.stderr.String())
			}
			p.leavesNothing()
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

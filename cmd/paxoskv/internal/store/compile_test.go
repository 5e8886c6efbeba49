package store

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"wirepaxos/internal/buildtest"
	"wirepaxos/internal/tier"
)

// See "Compile time" in the package comment.
func TestOnlyStoreCompilesTrees(t *testing.T) {
	tier.System(t)
	goTool := func(args ...string) string {
		c := exec.Command("go", args...)
		c.Dir = buildtest.Root(t)
		return string(buildtest.Run(t, c))
	}
	treeCode := regexp.MustCompile(` T .*tidwall/btree\..*paxoskv/internal/store\..*`)
	objects := goTool("list", "-export", "-f", "{{.Name}} {{.Export}}",
		"./cmd/paxoskv/internal/store", "./cmd/paxoskv/internal/server",
		"./cmd/paxoskv/internal/move", "./cmd/paxoskv/internal/eventloop",
		"./cmd/paxoskv/internal/sentinel")
	for line := range strings.Lines(objects) {
		name, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		found := treeCode.FindString(goTool("run", "cmd/nm", file)) // go tool ignores GOFLAGS
		switch {
		case name == "store" && found == "":
			t.Error("the pattern does not find the trees in package store")
		case name != "store" && found != "":
			t.Errorf("package %s compiles a B-tree of the store:%s\nAn exported type, or a "+
				"function that is inlined there, reaches type dataset or call", name, found)
		}
	}
}

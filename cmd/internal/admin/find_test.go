//go:build system || long

package admin

import (
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/sockets"
)

// A node that has found its id by its address has none in the path of its socket.
func TestFindsAWaitingNode(t *testing.T) {
	c := &cobra.Command{}
	c.Flags().String("control", filepath.Join(t.TempDir(), "s"), "")
	s, err := sockets.Open(c, false)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	s.Waits("node 4 is waiting to join the cluster: node 1 (a) does not answer")
	if _, err := (&finder{id: 4}).choose(describe([]string{s.Path})); err != nil {
		t.Error(err)
	}
}

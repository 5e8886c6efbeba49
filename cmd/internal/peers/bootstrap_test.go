//go:build system || long

package peers

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestNoFoundVariableIsRefused(t *testing.T) {
	for value, refused := range map[string]bool{"": false, "true": true, "false": true} {
		t.Setenv("PAXOSKV_NO_FOUND", value)
		ran := false
		c := &cobra.Command{Use: "paxoskv", SilenceErrors: true, SilenceUsage: true,
			Run: func(*cobra.Command, []string) { ran = true }}
		AddNoBootstrap(c, new(bool))
		c.SetArgs([]string{"--no-bootstrap"})
		err := c.Execute()
		advises := err != nil && strings.Contains(err.Error(), "PAXOSKV_NO_BOOTSTRAP")
		if ran == refused || advises != refused {
			t.Errorf("%q: the command has run: %v, with the error %v", value, ran, err)
		}
	}
}

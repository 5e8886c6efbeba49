//go:build system || long

package peers

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestSlips(t *testing.T) {
	for _, c := range []struct{ variable, args, want string }{
		{"X_KEY_FILE", "--peers a", "X_KEY_FILE is unknown, and ignored: did you mean X_KEY?"},
		{"X_CLUSTER_KEY", "--peers a", "did you mean X_KEY?"},
		{"x_key", "--peers a", "did you mean X_KEY?"},
		{"X_PEER", "--peers a", "did you mean X_PEERS?"},
		{"X_HEADLESS_SERVICE_HOST", "--peers a", ""},
		{"X_PORT_6379_TCP_ADDR", "--peers a", ""},
		{"XY", "--peers a --peers b", "--peers is given 2 times"},
		{"XY", "--peers a,3=aabbccddeef1", "aabbccddeef1 is taken for a host name"},
		{"XY", "--peers aabbccddeef1.example", ""},
	} {
		t.Run(c.variable, func(t *testing.T) {
			t.Setenv(c.variable, "secret")
			command, o, said := &cobra.Command{Use: "x"}, Flags{}, ""
			o.AddList(command)
			command.Flags().String("key", "", "")
			err := command.ParseFlags(strings.Fields(c.args))
			if err == nil {
				_, err = o.Load(func(f string, args ...any) { said += fmt.Sprintf(f, args...) })
			}
			if err != nil || !strings.Contains(said, c.want) || (said == "") != (c.want == "") ||
				strings.Contains(said, "secret") {
				t.Errorf("%s: %q, %v", c.args, said, err)
			}
		})
	}
}

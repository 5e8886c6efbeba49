//go:build system || long

package usage

import (
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// execute runs "x y" with variables and flags. It returns the flags that were set, or the error.
func execute(t *testing.T, variables map[string]string, args string) string {
	for name, value := range variables {
		t.Setenv(name, value)
	}
	var set []string
	y := &cobra.Command{Use: "y", Run: func(c *cobra.Command, _ []string) {
		c.Flags().Visit(func(f *pflag.Flag) { set = append(set, fmt.Sprint(f.Name, "=", f.Value)) })
	}}
	for _, name := range []string{"state-dir", "peers", "config"} {
		y.Flags().String(name, "", "")
	}
	y.Flags().Int("port", 0, "")
	y.Flags().Bool("no-sync", false, "")
	y.Flags().StringArray("set", nil, "")
	y.MarkFlagsMutuallyExclusive("peers", "config")
	other := &cobra.Command{Use: "other", Run: y.Run}
	other.Flags().String("key", "", "")
	root := &cobra.Command{Use: "x"}
	root.AddCommand(y, other)
	Complete(root)
	root.SetArgs(strings.Fields("y " + args))
	err := root.Execute()
	if err != nil {
		return err.Error()
	}
	return strings.Join(set, " ")
}

func TestFlagsFromTheEnvironment(t *testing.T) {
	type vars = map[string]string
	for _, c := range []struct {
		name       string
		variables  vars
		args, want string
	}{
		{"read", vars{"X_STATE_DIR": "/a b", "X_NO_SYNC": "true"}, "",
			"no-sync=true state-dir=/a b"},
		{"the command line wins", vars{"X_PORT": "1"}, "--port 2", "port=2"},
		{"also over the other of two", vars{"X_PEERS": "a"}, "--config b", "config=b"},
		{"peers win over a file", vars{"X_PEERS": "a", "X_CONFIG": "b"}, "", "peers=a"},
		{"empty", vars{"X_PORT": "", "X_PEERS": "", "X_CONFIG": "b"}, "", "config=b"},
		{"repeated", vars{"X_SET": "a=1  b=2"}, "", "set=[a=1,b=2]"},
		{"of a Kubernetes Service", vars{"X_PORT": "tcp://10.0.0.1:6379"}, "", ""},
		{"of an image", vars{"X_VERSION": "1.2", "X_HELP": "me"}, "", ""},
		{"wrong", vars{"X_PORT": "many"}, "", `environment variable X_PORT: invalid argument "many" ` +
			`for "--port" flag: strconv.ParseInt: parsing "many": invalid syntax`},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := execute(t, c.variables, c.args)
			if got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

// The nodes that demo, bench and "paxoskv local" start must not get the user's key or peers.
func TestChildrenInheritNoFlags(t *testing.T) {
	execute(t, map[string]string{"X_PEERS": "a", "X_KEY": "b", "X_CACHE": "c"}, "")
	got := os.Getenv("X_PEERS") + os.Getenv("X_KEY") + os.Getenv("X_CACHE")
	if got != "c" {
		t.Errorf("children get %q, want only the variable that is no flag's", got)
	}
}

// Shells and container runtimes keep some characters of a file's line that systemd removes.
func TestSlipsInVariables(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	for value, want := range map[string]string{"/a b#c": "", "/a\r": "whitespace", `"/a"`: "quote",
		"/a # the data": "comment"} {
		var said strings.Builder
		slog.SetDefault(slog.New(slog.NewTextHandler(&said, nil)))
		got := execute(t, map[string]string{"X_STATE_DIR": value}, "")
		if got != "state-dir="+value || !strings.Contains(said.String(), want) ||
			strings.Contains(said.String(), "X_STATE_DIR") != (want != "") {
			t.Errorf("%q sets %q, and the warning is %q", value, got, &said)
		}
	}
}

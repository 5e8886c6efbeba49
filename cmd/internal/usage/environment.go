package usage

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Environ is the environment at start-up, for child processes that run on the user's behalf. Other
// children do not inherit the variables that set flags, which apply only to the user's command.
var Environ = os.Environ()

// variable returns the environment variable of a flag: WIREPAXOS_STATE_DIR.
func variable(root *cobra.Command, flag string) string {
	return strings.ToUpper(root.Name() + "_" + strings.ReplaceAll(flag, "-", "_"))
}

func environmentHint(root *cobra.Command) string {
	return "Each flag is also a variable: --state-dir is " + variable(root, "state-dir") + ".\n"
}

func environmentText(root *cobra.Command) string {
	return "Each flag is also read from the environment, such as --state-dir from\n" +
		variable(root, "state-dir") + ". The command line wins. An empty variable is ignored.\n" +
		"Blanks separate the values of a flag that may be repeated.\n"
}

const noVariable = "no_variable"

// OnlyFromCommandLine keeps a command from reading one of its flags from the environment.
func OnlyFromCommandLine(c *cobra.Command, flag string) {
	c.Flags().Lookup(flag).Annotations = map[string][]string{noVariable: {}}
}

// readEnvironment sets flags from environment variables, unless the command line overrides them.
func readEnvironment(c *cobra.Command, _ []string) (err error) {
	decided := []string{"help", "version"}
	decide := func(f *pflag.Flag) {
		decided = append(decided, f.Name)
		for _, group := range f.Annotations["cobra_annotation_mutually_exclusive"] {
			decided = append(decided, strings.Fields(group)...)
		}
	}
	read := func(f *pflag.Flag) {
		if err == nil && !slices.Contains(decided, f.Name) && f.Annotations[noVariable] == nil {
			err = readVariable(c, f)
		}
	}
	c.Flags().Visit(decide)
	peers := c.Flags().Lookup("peers")
	if peers != nil { // its variable overrides the cluster file named in a systemd unit
		read(peers)
		c.Flags().Visit(decide)
	}
	c.Flags().VisitAll(read)
	unsetVariables(c.Root())
	return err
}

// readVariable sets a flag from its variable, if that has a value.
func readVariable(c *cobra.Command, f *pflag.Flag) error {
	name := variable(c.Root(), f.Name)
	values := []string{os.Getenv(name)}
	// For a Service "paxoskv" Kubernetes sets PAXOSKV_PORT=tcp://10.0.0.1:6379.
	if values[0] == "" || strings.HasSuffix(name, "_PORT") && strings.Contains(values[0], "://") {
		return nil
	}
	if strings.Contains(values[0], " #") {
		slog.Warn("environment variable " + name + " includes a comment: give that its own line")
	}
	if f.Value.Type() == "stringArray" {
		values = strings.Fields(values[0])
	} else if strings.Trim(values[0], " \t\r\n\"'") != values[0] {
		// The value stays as it is: a trimmed path would name another directory.
		slog.Warn("environment variable " + name + " includes whitespace or a quote at an end: " +
			"correct its file")
	}
	for _, value := range values {
		err := c.Flags().Set(f.Name, value)
		if err != nil {
			return fmt.Errorf("environment variable %s: %w", name, err)
		}
	}
	return nil
}

// unsetVariables removes the variables of all flags of a command and of those below it.
func unsetVariables(c *cobra.Command) {
	c.LocalFlags().VisitAll(func(f *pflag.Flag) { os.Unsetenv(variable(c.Root(), f.Name)) })
	for _, below := range c.Commands() {
		unsetVariables(below)
	}
}

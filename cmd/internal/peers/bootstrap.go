package peers

import (
	"strconv"

	"github.com/spf13/cobra"
)

// AddNoBootstrap adds --no-bootstrap and its older name, --no-found. Either one forbids the
// bootstrap, so a "false" that a chart or an environment file gives one cannot undo the other.
func AddNoBootstrap(c *cobra.Command, forbidden *bool) {
	current := &eitherFlag{either: forbidden}
	older := &eitherFlag{either: forbidden, other: current}
	current.other = older

	flag := c.Flags().VarPF(current, "no-bootstrap", "", "with --peers, never begin a new "+
		"cluster: with an empty state directory, wait for the others")
	flag.NoOptDefVal = "true"
	flag = c.Flags().VarPF(older, "no-found", "", "older name of --no-bootstrap")
	flag.NoOptDefVal = "true"
	flag.Hidden = true
}

// eitherFlag is one of two boolean flags that set a variable if either is true.
type eitherFlag struct {
	value  bool
	other  *eitherFlag
	either *bool
}

func (f *eitherFlag) String() string   { return strconv.FormatBool(f.value) }
func (f *eitherFlag) Type() string     { return "bool" }
func (f *eitherFlag) IsBoolFlag() bool { return true }

func (f *eitherFlag) Set(text string) (err error) {
	f.value, err = strconv.ParseBool(text)
	*f.either = f.value || f.other.value
	return err
}

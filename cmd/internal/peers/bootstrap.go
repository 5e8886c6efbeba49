package peers

import (
	"strconv"

	"github.com/spf13/cobra"
)

// AddBootstrap adds --bootstrap.
func AddBootstrap(c *cobra.Command, permitted *bool) {
	c.Flags().BoolVar(permitted, "bootstrap", false, "with --peers, begin a new cluster if all "+
		`state directories are empty, without "admin bootstrap"; only for the first start`)
}

// AddInsecure adds --insecure.
func AddInsecure(c *cobra.Command, insecure *bool) {
	c.Flags().BoolVar(insecure, "insecure", false,
		"run without --key, although any host on the network can then read and change the data")
}

// AddNoBootstrap adds --no-bootstrap and its older name, --no-found. Either one forbids the
// bootstrap, so a "false" that a chart or an environment file gives one cannot undo the other.
func AddNoBootstrap(c *cobra.Command, forbidden *bool) {
	current := &eitherFlag{either: forbidden}
	older := &eitherFlag{either: forbidden, other: current}
	current.other = older

	flag := c.Flags().VarPF(current, "no-bootstrap", "", "with --peers, never begin a new "+
		`cluster, even with --bootstrap or "admin bootstrap"`)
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

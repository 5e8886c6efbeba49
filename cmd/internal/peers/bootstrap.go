package peers

import (
	"fmt"
	"os"
	"strings"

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

// AddNoBootstrap adds --no-bootstrap.
func AddNoBootstrap(c *cobra.Command, forbidden *bool) {
	c.Flags().BoolVar(forbidden, "no-bootstrap", false, "with --peers, never begin a new "+
		`cluster, even with --bootstrap or "admin bootstrap"`)
	c.PreRunE = refuseNoFound
}

// refuseNoFound refuses the variable that has forbidden a bootstrap up to release 0.10.0. Like any
// unknown variable it would only cause a warning, and its owner would rely on it in vain.
func refuseNoFound(c *cobra.Command, _ []string) error {
	prefix := strings.ToUpper(c.Root().Name())
	if os.Getenv(prefix+"_NO_FOUND") != "" {
		return fmt.Errorf("environment variable %s_NO_FOUND is no longer read: rename it to "+
			"%[1]s_NO_BOOTSTRAP", prefix)
	}
	return nil
}

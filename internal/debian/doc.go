// Package debian serves only this project's tools and tests: it runs programs from Debian packages
// that it unpacks into a cache folder. It installs nothing, and needs neither root nor the
// machine's own lists of packages.
package debian

import (
	"errors"
	"fmt"
)

// ErrMissing reports that the packages are unavailable on this machine. Callers skip the work that
// needs them.
var ErrMissing = errors.New("it is made of Debian packages")

func missing(format string, args ...any) error {
	return fmt.Errorf("%w, and %s", ErrMissing, fmt.Sprintf(format, args...))
}

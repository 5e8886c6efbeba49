//go:build tidy

// This file is never built. In a module that imports this package, go mod tidy keeps the checksums
// of all that the package's tests import, whatever their build tags. So that module can install the
// program.

package replica_test

import _ "wirepaxos/cmd/wirepaxos"

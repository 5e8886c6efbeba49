//go:build !amd64

package main

import (
	"context"
	"fmt"
	"runtime"
)

// steps is implemented on amd64 only: the expected counts are of its instructions.
func steps(context.Context, *testBinary, string, int) (int, error) {
	return 0, fmt.Errorf("%w: instructions are counted on amd64, this is %s", errNoTrace,
		runtime.GOARCH)
}

func touchedBytes(context.Context, *testBinary, string) (n touched, err error) {
	return n, fmt.Errorf("%w: passes are counted on amd64, this is %s", errNoTrace, runtime.GOARCH)
}

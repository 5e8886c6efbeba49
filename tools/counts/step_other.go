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

func copiedBytes(context.Context, *testBinary, string) (int, error) {
	return 0, fmt.Errorf("%w: copies are counted on amd64, this is %s", errNoTrace, runtime.GOARCH)
}

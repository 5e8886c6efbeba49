package main

import (
	"fmt"
	"math"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/server"
	"wirepaxos/cmd/paxoskv/internal/store"
)

// parseMaxMemory reads the value of --max-memory.
func parseMaxMemory(text string) (uint64, error) {
	if strings.EqualFold(text, "auto") {
		return server.AutoMemory, nil
	}
	return parseBytes(text)
}

// parseBytes reads a size as Redis does: 100mb is 100 << 20 bytes. It also knows tb.
func parseBytes(text string) (uint64, error) {
	size, shift := strings.ToLower(text), 0
	if digits, ok := strings.CutSuffix(size, "tb"); ok {
		size, shift = digits+"gb", 10
	}
	n, err := store.ParseMemory(size)
	if err != nil || n > math.MaxInt64>>shift {
		return 0, fmt.Errorf("%q is no size: write one such as 512mb or 4gb", text)
	}
	return n << shift, nil
}

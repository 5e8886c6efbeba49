package server

import (
	"fmt"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// Every replica holds a command before the store's budget can refuse it. So with maxmemory the
// server refuses large commands and transactions before they reach the log.

// maxCommandSize returns how many bytes a command with n arguments may have. It may be negative.
func maxCommandSize(maxMemory int64, n int) int {
	if maxMemory == 0 {
		return maxFrame
	}
	return min(maxFrame, store.MaxCommandBytes(uint64(maxMemory))-max(n, 0)*store.ArgumentBytes)
}

// explainTooLarge returns errTooLarge, or the lower limit that follows from maxmemory.
func explainTooLarge(maxMemory int64) error {
	if maxCommandSize(maxMemory, maxArgs) == maxFrame {
		return errTooLarge
	}
	return fmt.Errorf("ERR the command is too large for maxmemory: a command may have %d bytes, "+
		"and each argument counts %d more", maxCommandSize(maxMemory, 0), store.ArgumentBytes)
}

// checkTransaction fails if a transaction is too large. It has bytes in the log, and takes memory
// while it is queued.
func checkTransaction(maxMemory int64, bytes, memory int) error {
	if limit := maxCommandSize(maxMemory, 0); bytes > limit {
		return fmt.Errorf("ERR the transaction is too large: a transaction may have %d bytes",
			limit)
	}
	if limit := 2 * store.MaxCommandBytes(uint64(maxMemory)); maxMemory != 0 && memory > limit {
		return fmt.Errorf("ERR the transaction is too large for maxmemory: its queued commands may "+
			"take %d bytes of memory", limit)
	}
	return nil
}

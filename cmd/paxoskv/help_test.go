package main

import (
	"testing"

	"wirepaxos/cmd/internal/helptest"
)

func TestHelp(t *testing.T) { helptest.Check(t, newRoot) }

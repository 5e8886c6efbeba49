// Package clustertest prepares a cluster file that a program has written for use in a test. It
// serves only this module.
package clustertest

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"wirepaxos/paxos/cluster"
)

var portLine = regexp.MustCompile(`(?m)^port *= \d+`)

// ClaimPorts gives the nodes of a cluster file ports that this process has claimed. The claim of
// `cluster new --local` ends with that command, so another test could take a stopped node's port.
func ClaimPorts(t testing.TB, path string) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	first, err := cluster.FreePorts(len(portLine.FindAll(text, -1)))
	if err != nil {
		t.Fatal(err)
	}
	port := first - 1
	text = portLine.ReplaceAllFunc(text, func([]byte) []byte {
		port++
		return fmt.Append(nil, "port = ", port)
	})
	if err := os.WriteFile(path, text, 0o644); err != nil {
		t.Fatal(err)
	}
}

package server

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/pagetest"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/replica"
)

// The reference lists exactly the metrics of a store that has a certificate and all limits.
func TestReference(t *testing.T) {
	all := start(t, func(c *Config) { c.MaxMemory = 1 << 30 })
	var status control.Status
	all.await(func() bool { // a busy store leaves out the metrics of its data
		all.servers[0].status(&status)
		_, complete := status.Application["keys"]
		return complete
	})
	withChain(t, 0, oneDay).certificate.Load().report(&status)
	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(status.Application)) {
		rows = append(rows, []string{"`wirepaxos_application_" + name + "`"})
	}
	pagetest.Table(t, "./cmd/paxoskv/internal/server", "../../../../docs/metrics.md",
		"The store", rows)
}

// A script is told that it may not call a command of the server, and not that there is none.
func TestScriptsKnowTheServersCommands(t *testing.T) {
	s := store.New()
	for name, own := range commands {
		if strings.Contains(name, "|") || own.flags&crossProtocol != 0 {
			continue
		}
		script := [][]byte{[]byte("EVAL"), []byte("return redis.call('" + name + "')"), []byte("0")}
		r := store.Request{Protocol: 2, Commands: [][][]byte{script}}
		reply := s.Apply(replica.Command{Data: r.Append(nil), Level: store.Level})
		if strings.Contains(string(reply), "Unknown") {
			t.Errorf("%s: %s", name, reply[1:])
		}
	}
}

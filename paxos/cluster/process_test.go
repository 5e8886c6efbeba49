package cluster

import (
	"fmt"
	"testing"
)

// In a paxos.conf a server's process runs all servers of its address, however they are named.
func TestFindProcess(t *testing.T) {
	f, _, err := Parse("paxos.conf", []byte(`acceptor 0 02:00:00:00:00:01
proposer 0 02:00:00:00:00:01
acceptor 1 02:00:00:00:00:02
proposer 2 02:00:00:00:00:02
acceptor 2 02:00:00:00:00:03
`))
	if err != nil {
		t.Fatal(err)
	}
	client, err := ParseNode("client@02:00:00:00:00:02")
	if err == nil {
		_, err = f.AddNode(client)
	}
	if err != nil {
		t.Fatal(err)
	}
	converted, _, err := Parse("cluster.toml", f.Encode())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		f       *File
		role    Roles
		numbers []uint16
		want    string
	}{
		{f, Acceptor, []uint16{0}, "[1 17] <nil>"},
		{f, Proposer, []uint16{0}, "[17 1] <nil>"},
		{f, Acceptor, []uint16{0, 0}, "[1 17] <nil>"},
		{f, Acceptor, []uint16{0, 17}, "[1 17] <nil>"},
		{f, Acceptor, []uint16{1, 2}, "[2 19] <nil>"},
		{f, Acceptor, []uint16{2}, "[3] <nil>"},
		{f, Client, []uint16{49}, "[49] <nil>"},
		{f, Client, []uint16{49, 1, 2}, "[49 2 19] <nil>"},
		{f, Acceptor, []uint16{0, 9}, "[] paxos.conf: no node 9: choose from nodes 1, 2, 3, 17, 19, 49"},
		{converted, Acceptor, []uint16{1}, "[1] <nil>"},
	} {
		if got := fmt.Sprint(c.f.FindProcess(c.role, c.numbers)); got != c.want {
			t.Errorf("%s: %v %v: %s, want %s", c.f.Name, c.role, c.numbers, got, c.want)
		}
	}
}

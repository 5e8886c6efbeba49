package main

import (
	"encoding/json"
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// record is a line of --log json.
type record struct {
	Time, Level, Msg, Event, Reason, Address, Interface string

	Group, Node, Count int
	Peers              []int
}

// records returns what a program told on standard error; every line is a record.
func (p *program) records() (list []record) {
	p.t.Helper()
	for line := range strings.Lines(p.Stderr.String()) {
		var r record
		if err := json.Unmarshal([]byte(line), &r); err != nil || r.Time == "" || r.Msg == "" {
			p.t.Errorf("%q is no record: %v", line, err)
		}
		list = append(list, r)
	}
	return list
}

// With --log json a role writes nothing but records, also of the frames that it dropped.
func TestLogJSON(t *testing.T) {
	tier.System(t)
	t.Parallel()
	dir, path := shortDir(t), loopbackFile(t)
	f, _, err := cluster.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	me, peer := f.Proposers()[0], f.Acceptors()[0]
	socket := filepath.Join(dir, "c")
	p := begin(t, "proposer", "--config", path, "--id", "4", "--state-dir", dir,
		"--control", socket, "--log", "json")
	var s control.Status
	answers := func() bool { return control.Ask(socket, "status", &s) == nil }
	eventually(t, "the proposer answers", answers, p.Stderr.String)
	send := func(from net.UDPAddr) {
		c, err := net.ListenUDP("udp4", &from)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		for range 20 {
			_, _ = c.WriteToUDP([]byte("no frame"), // one that is not sent is one less
				&net.UDPAddr{IP: me.IP.AsSlice(), Port: int(me.Port)})
		}
	}
	send(net.UDPAddr{IP: peer.IP.AsSlice(), Port: int(peer.Port)})
	send(net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	eventually(t, "the frames are dropped", func() bool {
		return answers() && s.Dropped["short"] > 10 && s.Ports[0].RxStrangers > 10
	}, p.Stderr.String)
	p.signal(syscall.SIGTERM)
	if status := p.status(); status != 0 {
		t.Errorf("status %d", status)
	}
	short, strangers := 0, 0
	for _, r := range p.records() {
		switch r.Reason {
		case "short":
			short += r.Count
			if r.Level != "WARN" || r.Group != 1 || r.Node != 4 ||
				r.Address == "" || len(r.Peers) != 1 || r.Peers[0] != int(peer.ID) {
				t.Errorf("of a peer: %+v", r)
			}
		case "stranger":
			strangers += r.Count
			if r.Interface == "" || !strings.HasPrefix(r.Address, "127.0.0.1:") {
				t.Errorf("of a stranger: %+v", r)
			}
		}
	}
	if short <= 10 || strangers <= 10 {
		t.Errorf("it told of %d and %d dropped frames:\n%s", short, strangers, p.Stderr.String())
	}
}

// An error is a record too.
func TestLogJSONError(t *testing.T) {
	tier.System(t)
	t.Parallel()
	p := begin(t, "acceptor", "--config", loopbackFile(t), "--id", "9", "--log", "json")
	if status, list := p.status(), p.records(); status != 2 || len(list) != 1 ||
		list[0].Level != "ERROR" || !strings.Contains(list[0].Msg, "9") {
		t.Errorf("status %d: %s", status, p.Stderr.String())
	}
}

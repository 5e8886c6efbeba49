package cluster

import (
	"fmt"
	"net"
	"testing"
)

// Two processes whose searches meet get different ports, although neither has bound its own yet.
func TestFreePortsAreClaimed(t *testing.T) {
	search := func(from int) uint16 {
		rows.tried = from
		port, err := FreePorts(3)
		if err != nil {
			t.Fatal(err)
		}
		return port
	}
	found := map[uint16]bool{}
	for range len(rows.claims) {
		found[search(0)] = true
	}
	if len(found) != len(rows.claims) {
		t.Errorf("%d searches found %d rows", len(rows.claims), len(found))
	}
	oldest := rows.claims[rows.claimed%len(rows.claims)]
	if search(0); oldest.Close() == nil {
		t.Error("claims are never given up")
	}
}

func TestFreePortsSkipBoundOnes(t *testing.T) {
	first, err := FreePorts(3)
	if err != nil {
		t.Fatal(err)
	}
	last, err := net.ListenPacket("udp4", fmt.Sprint("127.0.0.1:", first+2))
	if err != nil {
		t.Fatal(err)
	}
	defer last.Close()
	rows.claims[(rows.claimed-1)%len(rows.claims)].Close()
	rows.tried--
	if again, err := FreePorts(3); err != nil || again == first {
		t.Errorf("ports from %d (%v), though %d is bound", again, err, first+2)
	}
	if _, err := FreePorts(portsInRow + 1); err == nil {
		t.Error("more ports than a row has")
	}
}

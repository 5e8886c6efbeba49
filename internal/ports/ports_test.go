//go:build system || long

package ports

import (
	"fmt"
	"io"
	"net"
	"testing"
)

func reserve(t *testing.T) (port int, release func()) {
	t.Helper()
	port, release, err := Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return port, release
}

// A reserved range is not handed out again, although nothing listens on it.
func TestReserved(t *testing.T) {
	one, _ := reserve(t)
	other, _ := reserve(t)
	if one < other+InRow && other < one+InRow {
		t.Errorf("the rows at %d and %d overlap", one, other)
	}
	if last := first + rows*InRow + Above; last > 32768 {
		t.Errorf("the kernel gives port %d to anyone", last-1)
	}
}

func TestInUse(t *testing.T) {
	port, _ := reserve(t)
	at := func(offset int) string { return fmt.Sprint("127.0.0.1:", port+offset) }
	taken := func(c io.Closer, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if isFree(port) {
			t.Error("a row with a socket counts as free")
		}
	}
	taken(net.Listen("tcp", at(InRow-1)))
	taken(net.Listen("tcp", at(Above)))
	taken(net.ListenPacket("udp", at(Above+1)))
}

package move

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"
)

// An import or export waits for a server that loads its data, or that runs a long script.
func TestGreetWaits(t *testing.T) {
	ours, theirs := net.Pipe()
	defer ours.Close()
	go func() { _, _ = io.Copy(io.Discard, theirs) }()
	replies := strings.NewReader("-LOADING data\r\n-BUSY a script\r\n+PONG\r\n")
	l := &link{Conn: ours}
	l.in.Reader = bufio.NewReader(replies)
	if err := (Server{}).greet(l, "", nil); err != nil {
		t.Error(err)
	}
}

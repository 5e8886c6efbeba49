package move

import (
	"net"
	"strings"
	"testing"
)

// A replica that is reached through its socket may name the TLS port of its master.
func TestNoPasswordBeforeAnAnswer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	received := make(chan string, 1)
	go func() {
		var first [1024]byte
		n := 0
		if conn, err := l.Accept(); err == nil {
			n, _ = conn.Read(first[:])
			conn.Close() // as after a failed handshake
		}
		received <- string(first[:n])
	}()
	source := Server{Address: "unix://user:SECRET@/run/redis.sock"}
	_, err = source.at(l.Addr().String()).replication(t.Context())
	if got := <-received; err == nil || got == "" || strings.Contains(got, "SECRET") {
		t.Errorf("the port has received %q, and the error is %v", got, err)
	}
}

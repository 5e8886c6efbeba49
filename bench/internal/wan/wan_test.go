//go:build system || long

package wan

import (
	"fmt"
	"net"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/bench/netlab"
)

func TestFlowIsCubicAndFillsTheQueue(t *testing.T) {
	netlab.Need(t)
	lab, err := netlab.Up(t.Context(), netlab.Spec{Name: fmt.Sprint("wan", os.Getpid()),
		Hosts: []netlab.HostSpec{{Name: "a"}, {Name: "b"}}, ForceSwitch: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = lab.Down() }()
	n := Net{Link: netlab.Link{Rate: 20e6}, Flow: true}
	if err := n.Set(lab); err != nil {
		t.Fatal(err)
	}
	if got := congestionControl(t, lab); got != "cubic" {
		t.Errorf("TCP uses %q", got)
	}
	for d := 250 * time.Millisecond; d < time.Minute; d *= 2 { // a busy machine needs longer
		figures, err := n.Measure(t.Context(), lab, 0, d)
		if err != nil || figures[Flow] > 20 {
			t.Fatalf("%v, %v", figures, err)
		}
		if figures[Flow] > 0 && figures[Dropped] > 0 {
			return
		}
	}
	t.Error("the flow never filled the queue")
}

// congestionControl returns that of a connection from host a to host b.
func congestionControl(t *testing.T, lab *netlab.Lab) (name string) {
	t.Helper()
	var listener *net.TCPListener
	err := lab.Do("b", func() (err error) {
		listener, err = net.ListenTCP("tcp4", &net.TCPAddr{IP: lab.Hosts()[1].IP.AsSlice()})
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	err = lab.Do("a", func() error {
		conn, err := net.DialTCP("tcp4", nil, listener.Addr().(*net.TCPAddr))
		if err != nil {
			return err
		}
		defer conn.Close()
		raw, err := conn.SyscallConn()
		if err != nil {
			return err
		}
		return raw.Control(func(fd uintptr) {
			name, _ = unix.GetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION)
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return name
}

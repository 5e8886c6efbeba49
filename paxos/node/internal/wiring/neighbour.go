package wiring

import (
	"io"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/connlimit"
	"wirepaxos/internal/forksafe"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
)

// A client on another queue of a replica's NIC cannot discover the cluster over the network. A
// switch does not return its frames to that replica, and the other replicas' answers arrive on the
// replica's queue. The ring between the two has the cluster id in its name. So the replica also
// gives its status on an abstract Unix socket, which belongs to the NIC's network namespace and
// ends with the process.

// OnSameNIC returns those of the other endpoints that are AF_XDP queues of local's NIC.
func OnSameNIC(f *cluster.File, local cluster.Endpoint,
	others []cluster.Endpoint) []cluster.Endpoint {
	return slices.DeleteFunc(slices.Clone(others), func(e cluster.Endpoint) bool {
		return f.Transport != cluster.TransportAFXDP || e.Key == local.Key ||
			!cluster.SameHost(local, e) || !shareMAC(local, e)
	})
}

func neighbourSocket(e cluster.Endpoint) *net.UnixAddr {
	return &net.UnixAddr{Net: "unix", Name: "@wirepaxos-" + e.Key}
}

// ServeNeighbours gives the processes on a replica's NIC its status, until the listener is closed.
// It calls status on a goroutine of its own.
func ServeNeighbours(local cluster.Endpoint, status func() []byte) (net.Listener, error) {
	socket, err := forksafe.Listen("unix", neighbourSocket(local).Name)
	if err != nil {
		return nil, err
	}
	l := connlimit.ForOperators(socket)
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = c.Write(status()) // it fits the socket's buffer; a client asks again
			_ = c.Close()
		}
	}()
	return l, nil
}

// AskNeighbour returns the status of a replica on this NIC, or the zero Status. Like a ring, it
// accepts only a process of the same user.
func AskNeighbour(e cluster.Endpoint) bootstrap.Status {
	c, err := net.DialUnix("unix", nil, neighbourSocket(e))
	if err != nil {
		return bootstrap.Status{}
	}
	defer c.Close()
	trusted := false
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
			trusted = err == nil && int(peer.Uid) == os.Geteuid()
		})
	}
	_ = c.SetDeadline(time.Now().Add(time.Second)) // the replica may be stopped
	text, err := io.ReadAll(io.LimitReader(c, bootstrap.MaxStatus))
	s, wrong := bootstrap.Parse(text)
	if !trusted || err != nil || wrong != nil {
		return bootstrap.Status{}
	}
	return s
}

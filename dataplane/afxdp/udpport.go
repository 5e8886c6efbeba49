package afxdp

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/header"
)

// discardBurst is how many datagrams one system call discards.
const discardBurst = 64

// holdUDPPort binds a socket to the link's UDP port until release. The packets of the slow path
// also go up the kernel's stack, which would answer them with ICMP errors. It does nothing on a raw
// link, and if the address is taken or not local: the kernel sends no errors then.
//
// A goroutine discards those copies. If a filter or a full buffer dropped them, the kernel would
// count each as a UDP error of the host. It avoids Go's netpoller, which every datagram would wake.
func holdUDPPort(link *header.Link) (release func()) {
	if link.Kind != header.UDP4 {
		return func() {}
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return func() {}
	}
	if unix.Bind(fd, &unix.SockaddrInet4{Addr: link.IP.As4(), Port: int(link.Port)}) != nil {
		_ = unix.Close(fd)
		return func() {}
	}
	enlargeBuffer(fd)
	var released atomic.Bool
	var discarding sync.WaitGroup
	discarding.Go(func() {
		for !released.Load() {
			if discardDatagrams(fd) < discardBurst {
				time.Sleep(time.Millisecond) // lets the next ones gather
			}
		}
	})
	return func() {
		released.Store(true)
		_ = unix.Shutdown(fd, unix.SHUT_RD) // ends the wait, although it returns ENOTCONN
		discarding.Wait()
		_ = unix.Close(fd)
	}
}

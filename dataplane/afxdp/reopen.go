package afxdp

import (
	"bytes"
	"fmt"
	"net"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/header"
)

// openAgain looks the interface up by name again and opens the queue over an existing UMEM. The
// returned port owns no cells: they stay with the loop's port. The caller moves the new socket to
// the old file descriptor.
func openAgain(config *Config, link *header.Link, memory []byte) (*Port, *Error) {
	n, err := lookNIC(config.Interface, config.Queue)
	if err != nil {
		return nil, err
	}
	if config.LocalMAC == nil && !bytes.Equal(n.mac, link.MAC[:]) {
		known := net.HardwareAddr(link.MAC[:])
		return nil, fault(ErrConfig,
			fmt.Errorf("it has the address %v, and the peers know it by %v", n.mac, known),
			"run `ip link set dev %s address %v`", n.name, known)
	}
	c := *config
	c.Peers = nil // the loop has them, and the neighbour table may have gone with the interface
	c.LocalIP = link.IP
	c.memory = memory
	return open(c)
}

// isUnbound reports whether the socket has lost its interface: the kernel answers a kick with
// ENXIO.
func isUnbound(fd int) bool {
	errno := kick(unix.SYS_RECVFROM, fd)
	if errno == unix.EOPNOTSUPP { // before Linux 5.11
		errno = kick(unix.SYS_SENDTO, fd)
	}
	return errno == unix.ENXIO
}

// replaceByUnbound replaces the socket at fd with an unbound one, which behaves like a socket whose
// interface is gone.
func replaceByUnbound(fd int) error {
	unbound, err := unix.Socket(unix.AF_XDP, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return replaceFD(unbound, fd)
}

// replaceFD moves a descriptor to the number to, and closes what had that number.
func replaceFD(from, to int) error {
	err := unix.Dup3(from, to, unix.O_CLOEXEC)
	_ = unix.Close(from)
	return err
}

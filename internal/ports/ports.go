// Package ports serves only this project's programs and tests: it reserves ports of 127.0.0.1 for
// servers that are killed and started again.
//
// Picking a free port is not enough: while the server is down, the kernel may assign its port to
// any socket, and another test may find it free.
package ports

import (
	"errors"
	"fmt"
	"io"
	"net"
)

const (
	// InRow is the number of consecutive ports in a reservation.
	InRow = 3
	// Above is the offset of a second range, where `paxoskv local` has its log and its Sentinels.
	Above = 10_000

	// Both ranges are below the kernel's ephemeral ports, which begin at 32768. The second is above
	// those of cluster.FreePorts.
	first, rows = 20_000, 900
)

// Reserve returns the first of InRow TCP ports. The ports that are Above them are free too, for TCP
// and UDP. No other caller on this machine gets them until release is called or the process ends.
func Reserve() (port int, release func(), err error) {
	for row := range rows {
		port := first + row*InRow
		// An abstract socket has the scope of a port, its network namespace, and leaves no file.
		held, err := net.Listen("unix", fmt.Sprint("@wirepaxos-ports-", port))
		if err != nil {
			continue
		}
		if isFree(port) {
			return port, func() { held.Close() }, nil
		}
		held.Close()
	}
	return 0, nil, errors.New("no three ports in a row are free on 127.0.0.1, from 20000 on")
}

func isFree(row int) bool {
	opened := func(c io.Closer, err error) bool { return err == nil && c.Close() == nil }
	for port := row; port < row+InRow; port++ {
		low, high := fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+Above)
		if !opened(net.Listen("tcp", low)) || !opened(net.Listen("tcp", high)) ||
			!opened(net.ListenPacket("udp", high)) {
			return false
		}
	}
	return true
}

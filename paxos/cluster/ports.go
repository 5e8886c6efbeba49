package cluster

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"
)

// Clusters on 127.0.0.1 use UDP ports below the kernel's ephemeral range. Each uses at most one row
// of consecutive ports.
const firstPort, portRows, portsInRow = 7471, 700, 32

// rows is what this process knows of the rows of ports. A row that is free may belong to a cluster
// that is starting, or whose node restarts. So a process claims the rows that it hands out. It does
// not learn when a cluster ends, and keeps the latest claims.
var rows struct {
	sync.Mutex
	tried, claimed int
	claims         [32]net.Listener
}

// FreePorts finds n free UDP ports in a row on 127.0.0.1. No other caller on this machine gets them
// until this process has ended or has found 32 more rows; for so long it keeps a socket open.
func FreePorts(n int) (uint16, error) {
	rows.Lock()
	defer rows.Unlock()
	for range portRows {
		rows.tried++
		base := firstPort + (rows.tried+os.Getpid())%portRows*portsInRow
		// An abstract socket has the scope of a port, its network namespace, and leaves no file.
		claim, err := net.Listen("unix", fmt.Sprint("@wirepaxos-udp-", base))
		if errors.Is(err, syscall.EADDRINUSE) { // after other errors, go on without a claim
			continue
		}
		if n > portsInRow || !areFree(base, n) {
			release(claim)
			continue
		}
		oldest := &rows.claims[rows.claimed%len(rows.claims)]
		release(*oldest)
		*oldest = claim
		rows.claimed++
		return uint16(base), nil
	}
	return 0,
		fmt.Errorf("%d UDP ports in a row are needed on 127.0.0.1, and none are free from %d on",
			n, firstPort)
}

func release(claim net.Listener) {
	if claim != nil {
		claim.Close()
	}
}

func areFree(base, n int) bool {
	for port := base; port < base+n; port++ {
		c, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
		if err != nil {
			return false
		}
		c.Close()
	}
	return true
}

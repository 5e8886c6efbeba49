package cluster

import (
	"fmt"
	"net"
	"os"
	"sync/atomic"
)

// Clusters on 127.0.0.1 use UDP ports below the kernel's ephemeral range. Each uses at most one row
// of consecutive ports.
const firstPort, portRows, portsInRow = 7471, 700, 32

// nextRow makes each cluster of this process start its search at another row. A cluster's client
// binds its port late, so a second cluster could otherwise take that port.
var nextRow atomic.Uint32

// FreePorts finds n free UDP ports in a row on 127.0.0.1.
func FreePorts(n int) (uint16, error) {
	for range portRows {
		row := (int(nextRow.Add(1)) + os.Getpid()) % portRows
		base, free := firstPort+row*portsInRow, n <= portsInRow
		for port := base; free && port < base+n; port++ {
			c, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
			free = err == nil
			if free {
				c.Close()
			}
		}
		if free {
			return uint16(base), nil
		}
	}
	return 0,
		fmt.Errorf("%d UDP ports in a row are needed on 127.0.0.1, and none are free from %d on",
			n, firstPort)
}

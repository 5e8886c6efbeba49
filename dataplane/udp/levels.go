package udp

import (
	"golang.org/x/sys/unix"

	"wirepaxos/internal/portcap"
)

var _ portcap.Gauged = (*Port)(nil)

// Levels returns how full the socket's two buffers are, in bytes. It makes a system call.
func (p *Port) Levels() portcap.Levels {
	m := memoryInfo(p.fd)
	level := func(used, size int) portcap.Level {
		return portcap.Level{Used: int(m[used]), Size: int(m[size])}
	}
	return portcap.Levels{
		Rx: level(unix.SK_MEMINFO_RMEM_ALLOC, unix.SK_MEMINFO_RCVBUF),
		Tx: level(unix.SK_MEMINFO_WMEM_ALLOC, unix.SK_MEMINFO_SNDBUF),
	}
}

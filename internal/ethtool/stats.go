//go:build linux

package ethtool

import (
	"encoding/binary"
	"errors"

	"golang.org/x/sys/unix"
)

const (
	statsSet  = 1 // ETH_SS_STATS
	statBytes = 8
)

// Stats is `ethtool -S`: the driver's counters by their names.
func Stats(name string) (map[string]uint64, error) {
	info, err := exchange(name, setInfo{Command: unix.ETHTOOL_GSSET_INFO, Sets: 1 << statsSet})
	if err != nil {
		return nil, err
	}
	if info.Sets == 0 || info.Count == 0 { // the kernel clears the bit of a set that is missing
		return nil, unix.EOPNOTSUPP
	}
	names, err := requestList(name, info.Count, nameBytes, unix.ETHTOOL_GSTRINGS, statsSet)
	if err != nil {
		return nil, err
	}
	values, err := requestList(name, info.Count, statBytes, unix.ETHTOOL_GSTATS)
	if err != nil {
		return nil, err
	}
	all := map[string]uint64{}
	for i := range int(info.Count) {
		counter := unix.ByteSliceToString(names[i*nameBytes:][:nameBytes])
		all[counter] += binary.NativeEndian.Uint64(values[i*statBytes:])
	}
	return all, nil
}

// requestList sends a request that ends with a count, and returns that many entries. It returns
// EAGAIN if the count has changed, as it does with the number of queues.
//
// Older kernels ignore the count, and write as many entries as the driver has by then. So the
// buffer ends at a page that cannot be written, where the call fails with EFAULT.
func requestList(name string, count uint32, entryBytes int, words ...uint32) ([]byte, error) {
	head := newRequest(0, append(words, count)...)
	size := len(head) + int(count)*entryBytes
	page := unix.Getpagesize()
	guardAt := (size + page - 1) / page * page
	memory, err := unix.Mmap(-1, 0, guardAt+page, unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return nil, err
	}
	defer unix.Munmap(memory)
	if err := unix.Mprotect(memory[guardAt:], unix.PROT_NONE); err != nil {
		return nil, err
	}
	request := memory[guardAt-size : guardAt]
	copy(request, head)
	err = Request(name, request)
	answered := binary.NativeEndian.Uint32(request[len(head)-4:])
	if errors.Is(err, unix.EFAULT) || answered != count {
		return nil, unix.EAGAIN
	}
	return append([]byte(nil), request[len(head):]...), err
}

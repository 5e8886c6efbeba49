// Package rtlink reads attributes of an interface that package netlink does not decode.
package rtlink

import (
	"fmt"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	_ "wirepaxos/internal/linuxonly"
)

// Number returns an attribute of 32 bits, such as IFLA_MAX_MTU, of an interface in the calling
// thread's network namespace.
func Number(index int, attribute uint16) (int, error) {
	link := nl.NewIfInfomsg(unix.AF_UNSPEC)
	link.Index = int32(index)
	r := nl.NewNetlinkRequest(unix.RTM_GETLINK, 0)
	r.AddData(link)
	answers, err := r.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWLINK)
	if err != nil {
		return 0, fmt.Errorf("read interface %d: %w", index, err)
	}
	for _, answer := range answers {
		attributes, _ := nl.ParseRouteAttr(answer[link.Len():]) // none after an error
		for _, a := range attributes {
			if a.Attr.Type == attribute && len(a.Value) == 4 {
				return int(nl.NativeEndian().Uint32(a.Value)), nil
			}
		}
	}
	return 0, fmt.Errorf("the kernel reports no attribute %d of interface %d", attribute, index)
}

package nic

import (
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"

	"wirepaxos/internal/uplink"
)

// findToChange finds an interface that a command is about to change. Unless force is set it refuses
// one whose default route is in use, by the machine or by the ssh session of this process.
func findToChange(name string, force bool) (netlink.Link, error) {
	link, err := find(name)
	if err != nil || force {
		return link, err
	}
	used, standby, err := uplink.Defaults()
	if err != nil {
		return nil, err
	}
	const risk = "and a change may cut this machine off: take another interface, or --force"
	index := link.Attrs().Index
	switch {
	case used[index]:
		return nil, fmt.Errorf("%s carries the default route, %s", name, risk)
	case standby[index] && uplink.OfSession(uplink.Login())[index]:
		return nil, fmt.Errorf("%s carries this ssh connection, %s", name, risk)
	}
	return link, nil
}

// ErrNoInterface says that there is no interface of that name.
var ErrNoInterface = errors.New("does not exist")

func find(name string) (netlink.Link, error) {
	link, err := netlink.LinkByName(name)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil, fmt.Errorf("interface %q %w: `wirepaxos nic list` shows those that do", name,
			ErrNoInterface)
	}
	if err != nil {
		return nil, fmt.Errorf("interface %q: %w", name, err)
	}
	return link, nil
}

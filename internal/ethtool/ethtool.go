//go:build linux

package ethtool

import (
	"encoding/binary"

	"github.com/safchain/ethtool"
	"golang.org/x/sys/unix"
)

// The kernel's structs. Each begins with the command.
type (
	Channels = ethtool.Channels
	Ring     = ethtool.Ring
	Coalesce = ethtool.Coalesce
)

// exchange sends a struct as a request, and returns the answer.
func exchange[T any](name string, request T) (answer T, err error) {
	b, err := binary.Append(nil, binary.NativeEndian, request)
	if err != nil {
		return answer, err
	}
	if err := Request(name, b); err != nil {
		return answer, err
	}
	_, err = binary.Decode(b, binary.NativeEndian, &answer)
	return answer, err
}

// Driver returns the name of an interface's driver, and the address of its device on the bus.
func Driver(name string) (driver, bus string, err error) {
	info, err := exchange(name, unix.EthtoolDrvinfo{Cmd: unix.ETHTOOL_GDRVINFO})
	return unix.ByteSliceToString(info.Driver[:]), unix.ByteSliceToString(info.Bus_info[:]), err
}

// DriverVersion returns the name of an interface's driver, and its version.
func DriverVersion(name string) (driver, version string, err error) {
	info, err := exchange(name, unix.EthtoolDrvinfo{Cmd: unix.ETHTOOL_GDRVINFO})
	return unix.ByteSliceToString(info.Driver[:]), unix.ByteSliceToString(info.Version[:]), err
}

// DriverName returns the name of an interface's driver.
func DriverName(name string) (string, error) {
	driver, _, err := Driver(name)
	return driver, err
}

// GetChannels is `ethtool -l`.
func GetChannels(name string) (Channels, error) {
	return exchange(name, Channels{Cmd: unix.ETHTOOL_GCHANNELS})
}

// SetChannels is `ethtool -L`.
func SetChannels(name string, c Channels) (Channels, error) {
	c.Cmd = unix.ETHTOOL_SCHANNELS
	return exchange(name, c)
}

// GetRing is `ethtool -g`.
func GetRing(name string) (Ring, error) {
	return exchange(name, Ring{Cmd: unix.ETHTOOL_GRINGPARAM})
}

// SetRing is `ethtool -G`.
func SetRing(name string, r Ring) (Ring, error) {
	r.Cmd = unix.ETHTOOL_SRINGPARAM
	return exchange(name, r)
}

// GetCoalesce is `ethtool -c`.
func GetCoalesce(name string) (Coalesce, error) {
	return exchange(name, Coalesce{Cmd: unix.ETHTOOL_GCOALESCE})
}

// SetCoalesce is `ethtool -C`.
func SetCoalesce(name string, c Coalesce) (Coalesce, error) {
	c.Cmd = unix.ETHTOOL_SCOALESCE
	return exchange(name, c)
}

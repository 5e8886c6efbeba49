//go:build linux

package ethtool

import (
	"github.com/safchain/ethtool"
	"golang.org/x/sys/unix"
)

// Pause is struct ethtool_pauseparam.
type Pause = ethtool.Pause

// GetPause is `ethtool -a`.
func GetPause(name string) (Pause, error) {
	return exchange(name, Pause{Cmd: unix.ETHTOOL_GPAUSEPARAM})
}

// EEE is struct ethtool_eee, the state of Energy-Efficient Ethernet.
type EEE struct {
	Cmd          uint32
	_            [3]uint32 // link modes
	Active       uint32    // both ends have agreed on it
	Enabled      uint32
	TxLPIEnabled uint32
	TxLPITimer   uint32
	_            [2]uint32
}

// GetEEE is `ethtool --show-eee`.
func GetEEE(name string) (EEE, error) { return exchange(name, EEE{Cmd: unix.ETHTOOL_GEEE}) }

// Firmware returns the version of a NIC's firmware, or "" if the driver names none.
func Firmware(name string) (string, error) {
	info, err := exchange(name, unix.EthtoolDrvinfo{Cmd: unix.ETHTOOL_GDRVINFO})
	return unix.ByteSliceToString(info.Fw_version[:]), err
}

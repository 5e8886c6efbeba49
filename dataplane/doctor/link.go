package doctor

import (
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/netdev"
	"wirepaxos/internal/ethtool"
)

// linkSettings are the settings with which a NIC's links hold packets back: flow control and power
// saving on the cable, and power saving on PCI Express. A field is nil if the NIC lacks it.
type linkSettings struct {
	pause *ethtool.Pause
	eee   *ethtool.EEE
	pcie  *netdev.PCIe

	pauseErr, eeeErr error // why those could not be read
}

func (l *linkSettings) readEthtool(name string) {
	l.pause, l.pauseErr = ifSupported(ethtool.GetPause(name))
	l.eee, l.eeeErr = ifSupported(ethtool.GetEEE(name))
}

// ifSupported returns nil without an error for a setting that the driver or its PHY does not have.
func ifSupported[T any](setting T, err error) (*T, error) {
	switch {
	case err == nil:
		return &setting, nil
	case errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.ENODEV):
		return nil, nil
	}
	return nil, err
}

// linkDelays checks the linkSettings of an interface.
func (e *exam) linkDelays(name string) {
	if i := e.look(name); i.err == nil {
		e.pauseFrames(name, &i.link)
		e.energyEfficiency(name, &i.link)
		e.aspm(name, i.link.pcie)
	}
}

func (e *exam) pauseFrames(name string, l *linkSettings) {
	what := name + " pause frames"
	switch p := l.pause; {
	case l.pauseErr != nil:
		e.unknown(what, "unknown: "+l.pauseErr.Error(), ethtoolAdvice("-a", name))
	case p == nil:
	case p.RxPause == 0 && p.TxPause == 0:
		e.green(what, "off")
	default:
		fix := "ethtool -A " + name
		if p.Autoneg != 0 {
			fix += " autoneg off"
		}
		e.yellow(what, "on: a full buffer at one end of the link can stop all its packets",
			fix+" rx off tx off")
	}
}

func (e *exam) energyEfficiency(name string, l *linkSettings) {
	what := name + " EEE"
	switch {
	case l.eeeErr != nil:
		e.unknown(what, "unknown: "+l.eeeErr.Error(), ethtoolAdvice("--show-eee", name))
	case l.eee == nil:
	case l.eee.Enabled == 0:
		e.green(what, "Energy-Efficient Ethernet is off")
	case l.eee.Active == 0:
		e.green(what, "Energy-Efficient Ethernet is enabled, but the other end does not use it")
	default:
		e.yellow(what, "Energy-Efficient Ethernet is active: an idle link sleeps, and takes "+
			"microseconds to wake for the next packet", "ethtool --set-eee "+name+" eee off")
	}
}

func (e *exam) aspm(name string, p *netdev.PCIe) {
	what := name + " PCIe"
	switch {
	case p == nil || p.Speed == "":
	case !p.KnowsASPM:
		e.unknown(what, fmt.Sprintf("%v; only root can read whether the link sleeps (ASPM)", p),
			"run doctor as root")
	case p.ASPM == nil:
		e.green(what, p.String())
	default:
		fix := "turn ASPM off in the BIOS, which has kept the control of it"
		if p.ControlASPM {
			var commands []string
			for _, state := range p.ASPM {
				commands = append(commands, fmt.Sprintf("echo 0 > /sys/class/net/%s/device/%s",
					name, netdev.ASPMFile(state)))
			}
			fix = strings.Join(commands, "; ")
		}
		e.yellow(what, fmt.Sprintf("%v: an idle link sleeps, and takes microseconds to wake", p),
			fix)
	}
}

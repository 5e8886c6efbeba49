//go:build linux

package nic

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/ethtool"
)

// setting is something that can be read and changed. Its value is text, so that it can be saved.
type setting interface {
	name() string
	get(d driver) (string, error)
	set(d driver, value string) error
}

// unsupported reports whether err says that the driver, or the kernel, does not have a setting.
func unsupported(err error) bool {
	return errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, os.ErrNotExist)
}

// The settings that each driver has at most once.
var (
	ringRx     = ring("ring/rx", func(r *ethtool.Ring) *uint32 { return &r.RxPending })
	ringTx     = ring("ring/tx", func(r *ethtool.Ring) *uint32 { return &r.TxPending })
	coalesceRx = coalesce("coalesce/rx-usecs",
		func(c *ethtool.Coalesce) *uint32 { return &c.RxCoalesceUsecs })
	coalesceTx = coalesce("coalesce/tx-usecs",
		func(c *ethtool.Coalesce) *uint32 { return &c.TxCoalesceUsecs })
	adaptiveRx = coalesce("coalesce/adaptive-rx",
		func(c *ethtool.Coalesce) *uint32 { return &c.UseAdaptiveRxCoalesce })
	adaptiveTx = coalesce("coalesce/adaptive-tx",
		func(c *ethtool.Coalesce) *uint32 { return &c.UseAdaptiveTxCoalesce })
	ntuple       = featureSetting{text: "ntuple", feature: "rx-ntuple-filter"}
	stripTags    = featureSetting{text: "rx-vlan-offload", feature: "rx-vlan-hw-parse"}
	vlanFilter   = featureSetting{text: "rx-vlan-filter", feature: "rx-vlan-filter"}
	deferIRQs    = deferralSetting("napi_defer_hard_irqs")
	flushTimeout = deferralSetting("gro_flush_timeout")

	settings = []setting{queuesSetting{}, ringRx, ringTx, coalesceRx, coalesceTx, adaptiveRx,
		adaptiveTx, ntuple, stripTags, vlanFilter, deferIRQs, flushTimeout, indirectionSetting{},
		lro, hardwareGRO}
)

// settingOf returns the setting with a name from an undo log.
func settingOf(name string) (setting, error) {
	for _, s := range settings {
		if s.name() == name {
			return s, nil
		}
	}
	if below, ok := strings.CutPrefix(name, lro.text+"/"); ok {
		return lroBelow(below), nil
	}
	var irq irqSetting
	if n, _ := fmt.Sscanf(name, "irq/%d", &irq); n == 1 && irq >= 0 && irq.name() == name {
		return irq, nil
	}
	if s, err := parseRuleSetting(name); err == nil {
		return s, nil
	}
	return nil, fmt.Errorf("this program does not know the setting %q", name)
}

// numberSetting is one number of a struct that the driver reads and writes as a whole.
type numberSetting[T any] struct {
	text  string
	read  func(d driver, name string) (T, error)
	write func(d driver, name string, all T) (T, error)
	field func(all *T) *uint32
}

func ring(name string, field func(*ethtool.Ring) *uint32) setting {
	return numberSetting[ethtool.Ring]{name, driver.GetRing, driver.SetRing, field}
}

func coalesce(name string, field func(*ethtool.Coalesce) *uint32) setting {
	return numberSetting[ethtool.Coalesce]{name, driver.GetCoalesce, driver.SetCoalesce, field}
}

func (s numberSetting[T]) name() string { return s.text }

func (s numberSetting[T]) get(d driver) (string, error) {
	all, err := s.read(d, d.name())
	return formatNumber(*s.field(&all)), err
}

func (s numberSetting[T]) set(d driver, value string) error {
	n, err := strconv.ParseUint(value, 10, 32)
	if err != nil {
		return err
	}
	all, err := s.read(d, d.name())
	if err != nil {
		return err
	}
	*s.field(&all) = uint32(n)
	_, err = s.write(d, d.name(), all)
	return err
}

func formatNumber(n uint32) string { return strconv.FormatUint(uint64(n), 10) }

// queuesSetting is the number of queues: combined ones, and those of drivers that count each
// direction. They change together because the driver checks them together.
type queuesSetting struct{}

func (queuesSetting) name() string { return "queues" }

func (queuesSetting) get(d driver) (string, error) {
	c, err := d.GetChannels(d.name())
	return formatQueues(&c), err
}

func (queuesSetting) set(d driver, value string) error {
	c, err := d.GetChannels(d.name())
	if err != nil {
		return err
	}
	if _, err := fmt.Sscanf(value, queuesFormat, &c.RxCount, &c.TxCount,
		&c.CombinedCount); err != nil {
		return fmt.Errorf("%q is not a number of queues: %w", value, err)
	}
	_, err = d.SetChannels(d.name(), c)
	return err
}

const queuesFormat = "rx %d tx %d combined %d"

func formatQueues(c *ethtool.Channels) string {
	return fmt.Sprintf(queuesFormat, c.RxCount, c.TxCount, c.CombinedCount)
}

// queuesFor returns the value for n queues that both receive and send, and the driver's maximum, or
// 0 if unknown.
func queuesFor(d driver, n uint32) (value string, limit uint32) {
	c, err := d.GetChannels(d.name())
	if err != nil {
		return "", 0
	}
	if c.MaxCombined > 0 {
		c.CombinedCount = n
		return formatQueues(&c), c.MaxCombined
	}
	c.RxCount, c.TxCount, c.CombinedCount = n, n, 0
	return formatQueues(&c), min(c.MaxRx, c.MaxTx)
}

// featureSetting is an offload that is on or off.
type featureSetting struct {
	text, feature string // our name and the kernel's
	below         string // the interface that has it; "": the driver's own
}

func (s featureSetting) name() string { return s.text }

func (s featureSetting) state(d driver) (ethtool.FeatureState, error) {
	all, err := d.FeaturesWithState(cmp.Or(s.below, d.name()))
	if s.below != "" && errors.Is(err, unix.ENODEV) { // a virtual function comes and goes
		err = os.ErrNotExist
	}
	return all[s.feature], err
}

func (s featureSetting) get(d driver) (string, error) {
	f, err := s.state(d)
	if f.Active {
		return "on", err
	}
	return "off", err
}

// set asks first whether the feature can be changed: the kernel ignores a change of one that
// cannot.
func (s featureSetting) set(d driver, value string) error {
	f, err := s.state(d)
	if err != nil {
		return err
	}
	if !f.Available || f.NeverChanged {
		return fmt.Errorf("%w: it is fixed", unix.EOPNOTSUPP)
	}
	return d.Change(cmp.Or(s.below, d.name()), map[string]bool{s.feature: value == "on"})
}

// irqSetting is the list of cores that may serve an interrupt.
type irqSetting int

func (s irqSetting) name() string                 { return fmt.Sprintf("irq/%d", int(s)) }
func (s irqSetting) get(d driver) (string, error) { return d.affinity(int(s)) }

func (s irqSetting) set(d driver, value string) error {
	err := d.setAffinity(int(s), value)
	if errors.Is(err, unix.EIO) || errors.Is(err, unix.EPERM) {
		return fmt.Errorf("%w: the kernel places this interrupt itself (%w)", unix.EOPNOTSUPP, err)
	}
	return err
}

package nic

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// Tuning says what Tune sets. A field that is nil, false or empty leaves its setting alone.
type Tuning struct {
	Queues          *uint32 // combined channels
	RxRing          *uint32 // descriptors
	TxRing          *uint32
	CoalesceUsecs   *uint32 // for both directions; turns adaptive coalescing off
	DeferHardIRQs   *uint32 // empty polls before interrupts are enabled again
	GroFlushTimeout *time.Duration
	KeepTags        bool  // leave VLAN tags in the packets, where XDP sees them, whatever their id
	LoopCores       []int // keep the NIC's interrupts off these cores

	// Queue limits DeferHardIRQs and GroFlushTimeout to one RX queue, so that packets of other
	// queues do not wait. If the kernel or the driver cannot do that, Tune says why and sets them
	// for all queues.
	Queue *uint32

	// LoopQueue is the queue of a loop that receives raw Ethernet frames. The RSS table sends IP
	// traffic to the other queues, where the NIC allows that. It is also the default for Queue.
	LoopQueue *uint32

	forPolling bool // the deferral is for busy polling
}

// BusyPolling defers interrupts as busy polling needs it, where t does not say otherwise. The
// values are from the kernel patches that introduced it (https://lwn.net/Articles/837010/); what
// they mean is in Documentation/networking/napi.rst, "Software IRQ coalescing".
//
// Tune then defers nothing if no loop could poll the queue, and says why. It adds queues if the
// driver needs more for busy polling and Queues is nil. Retune lets the deferral follow the loop.
func (t *Tuning) BusyPolling() {
	t.forPolling = true
	if t.DeferHardIRQs == nil {
		t.DeferHardIRQs = new(uint32(2))
	}
	if t.GroFlushTimeout == nil {
		t.GroFlushTimeout = new(200 * time.Microsecond)
	}
}

// queue returns the queue whose interrupts t defers, or nil for all.
func (t *Tuning) queue() *uint32 { return cmp.Or(t.Queue, t.LoopQueue) }

func (t *Tuning) check() error {
	switch {
	case t.Queue != nil && len(t.deferral()) == 0:
		return errors.New("--queue names the queue for --busy-poll, --defer-hard-irqs or " +
			"--gro-flush-timeout: add one of them, or set the number of queues with --queues")
	case cmp.Or(t.Queues, t.RxRing, t.TxRing, t.CoalesceUsecs, t.LoopQueue) == nil &&
		len(t.deferral()) == 0 && !t.KeepTags && len(t.LoopCores) == 0:
		return errors.New("say what to set: --busy-poll, --queues N, --loop-cores LIST or " +
			"another flag of `wirepaxos nic tune --help`")
	case t.Queues != nil && *t.Queues == 0:
		return errors.New("--queues 0: an interface needs at least one")
	case t.Queue != nil && t.Queues != nil && *t.Queue >= *t.Queues:
		return fmt.Errorf("--queue %d: want 0 to %d with --queues %d", *t.Queue, *t.Queues-1,
			*t.Queues)
	case t.LoopQueue != nil && t.Queues != nil && *t.LoopQueue >= *t.Queues:
		return fmt.Errorf("--loop-queue %d: want 0 to %d with --queues %d", *t.LoopQueue,
			*t.Queues-1, *t.Queues)
	case t.GroFlushTimeout != nil && *t.GroFlushTimeout < 0:
		return fmt.Errorf("--gro-flush-timeout %v: want 0 or more", *t.GroFlushTimeout)
	}
	return nil
}

// Tune sets an interface up for poll loops.
func Tune(o Options, name string, t Tuning) error {
	if err := t.check(); err != nil {
		return err
	}
	return run(o, name, func(j *job) error { return j.tune(&t) })
}

// tune plans the RSS table, the deferral and the interrupts only once the number of queues is set:
// they change with it.
func (j *job) tune(t *Tuning) error {
	if err := j.checkLimits(t); err != nil {
		return err
	}
	queues := j.queuesToSet(t)
	if err := j.apply(j.planSettings(t, queues)); err != nil {
		return err
	}
	if t.CoalesceUsecs != nil {
		if err := j.keep(coalescing...); err != nil {
			return err
		}
	}
	if t.LoopQueue != nil {
		if err := j.tuneLoopQueue(*t.LoopQueue); err != nil {
			return err
		}
	}
	if err := j.tuneDeferral(t, queues); err != nil {
		return err
	}
	if len(t.LoopCores) > 0 {
		if err := j.tuneInterrupts(t.LoopCores); err != nil {
			return err
		}
	}
	return j.result()
}

// checkLimits refuses more queues or descriptors than the NIC has, before anything is changed.
func (j *job) checkLimits(t *Tuning) error {
	r, _ := j.GetRing(j.name()) // zero, which is no limit, if the driver does not say
	limit := uint32(0)
	if t.Queues != nil {
		_, limit = queuesFor(j.driver, *t.Queues)
	}
	for _, c := range []struct {
		what         string
		value, limit uint32
	}{
		{"queues", valueOf(t.Queues), limit},
		{ringRx.name(), valueOf(t.RxRing), r.RxMaxPending},
		{ringTx.name(), valueOf(t.TxRing), r.TxMaxPending},
	} {
		if c.limit > 0 && c.value > c.limit {
			return fmt.Errorf("%s: %s: the driver has at most %d, not %d", j.name(), c.what,
				c.limit, c.value)
		}
	}
	if t.queue() != nil && t.Queues == nil {
		return j.checkQueue(int(max(valueOf(t.Queue), valueOf(t.LoopQueue))))
	}
	return nil
}

func valueOf(n *uint32) uint32 {
	if n == nil {
		return 0
	}
	return *n
}

func (j *job) planSettings(t *Tuning, queues *uint32) (changes []change) {
	number := func(s setting, value *uint32) {
		if value != nil {
			changes = j.plan(changes, s, formatNumber(*value))
		}
	}
	// Coalescing comes before the queues, so that Restore sets it with the former queues: a driver
	// that pairs its queues has no tx-usecs while it does.
	if t.CoalesceUsecs != nil {
		number(adaptiveRx, new(uint32(0)))
		number(adaptiveTx, new(uint32(0)))
	}
	number(coalesceRx, t.CoalesceUsecs)
	number(coalesceTx, t.CoalesceUsecs)
	if queues != nil {
		value, _ := queuesFor(j.driver, *queues)
		changes = j.plan(changes, queuesSetting{}, value)
	}
	number(ringRx, t.RxRing)
	number(ringTx, t.TxRing)
	if t.KeepTags {
		changes = j.plan(changes, stripTags, "off")
		// With the filter on, the NIC drops packets whose id no VLAN interface has registered (the
		// kernel's mlx5/core/en_fs.c; VIRTIO_NET_F_CTRL_VLAN in virtio_net.c).
		changes = j.plan(changes, vlanFilter, "off")
	}
	return changes
}

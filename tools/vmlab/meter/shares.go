package main

import (
	"bytes"
	"fmt"
	"time"

	"wirepaxos/tools/vmlab/internal/script"
)

// maxSampledCost is the factor by which sampling may raise the instructions for a value.
const maxSampledCost = 1.3

// divide splits the instructions for a value by the samples of two windows. The first gives the
// shares of the programs and of the kernel. The second gives only the leader's part of the kernel,
// since its tracepoints lengthen the kernel's work.
func (m *meter) divide(total float64, profile bool) (c script.Count, err error) {
	window := 2 * m.window
	if profile {
		window *= 2
	}
	samples, err := undisturbed(func() ([]event, error) { return m.sample(window, total) })
	if err != nil {
		return c, err
	}
	traced, err := record(true, func() error { return m.turns.run(m.window) })
	if err != nil {
		return c, err
	}
	pid := m.leader.process.Process.Pid
	each := total / float64(len(samples))
	for _, e := range samples {
		if e.kind == inKernel {
			c.All.Kernel += each
		} else if e.pid == pid {
			c.Leader.Total += each
		}
	}
	c.All.Total = total
	c.Leader.Kernel = c.All.Kernel * kernelShare(traced, pid, m.leader.nic)
	c.Leader.Total += c.Leader.Kernel
	if profile {
		c.Functions, err = byFunction(samples, each, m.leader.process.Path)
	}
	return c, err
}

// sample returns the samples of a window, unless it has work that the total leaves out.
func (m *meter) sample(window time.Duration, total float64) ([]event, error) {
	var begin, end reading
	samples, err := record(false, func() (err error) {
		begin, err = m.read()
		if err == nil {
			err = m.turns.run(window)
		}
		if err == nil {
			end, err = m.read()
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	sampled, err := perValue(begin, end, 0)
	if err == nil && sampled.instructions > maxSampledCost*total {
		err = fmt.Errorf("%w: a value took %.0f instructions", errDisturbed, sampled.instructions)
	}
	return samples, err
}

// kernelShare returns a host's share of the samples in the kernel. On one CPU an interrupt runs in
// whichever process it finds, mostly the packet's sender. So its samples count for the host whose
// NIC it polls, and only the others for the process.
func kernelShare(events []event, pid int, nic string) float64 {
	var all, own int
	var pending, pendingOwn int // samples of this interrupt since its last poll; those in pid
	var interrupted, polled, polledOwn bool
	for _, e := range events {
		switch e.kind {
		case inKernel:
			all++
			pending++
			if e.pid == pid {
				pendingOwn++
			}
			if interrupted {
				continue
			}
		case interruptBegins:
			interrupted = true
			continue
		case pollEnds:
			polled = interrupted // else the process polls by itself
			polledOwn = bytes.Contains(e.raw, []byte(nic+"\x00"))
		case interruptEnds:
		default:
			continue
		}
		if !polled {
			own += pendingOwn
		} else if polledOwn {
			own += pending
		}
		pending, pendingOwn = 0, 0
		if e.kind == interruptEnds {
			interrupted, polled = false, false
		}
	}
	return float64(own) / float64(max(all, 1))
}

package main

import (
	"bytes"

	"wirepaxos/tools/vmlab/script"
)

// divide splits the instructions for a value by the samples of two windows. The first gives the
// shares of the programs and of the kernel. The second gives only the leader's part of the kernel,
// since its tracepoints lengthen the kernel's work.
func divide(total float64, hosts hosts, leader *host, profile bool) (c script.Count, err error) {
	window := sampledWindow
	if profile {
		window *= 4
	}
	samples, err := record(window, false)
	if err != nil {
		return c, err
	}
	traced, err := record(tracedWindow, true)
	if err != nil {
		return c, err
	}
	pid := leader.process.Process.Pid
	each := total / float64(len(samples))
	for _, e := range samples {
		if e.kind == inKernel {
			c.All.Kernel += each
			continue
		}
		c.All.Program += each
		if e.pid == pid {
			c.Leader.Program += each
		}
	}
	c.Leader.Kernel = c.All.Kernel * kernelShare(traced, pid, leader.nic)
	if profile {
		c.Functions, err = byFunction(samples, each, leader.process.Path)
	}
	return c, err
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

package simwire

import (
	"slices"
	"testing"
)

// kilobyte is a payload that takes 1,000 bytes of a line: 1 ms at 8 Mbit/s.
var kilobyte = make([]byte, 1000-Overhead)

// arrivals lets all frames arrive, and returns when they did, in microseconds.
func arrivals(n *Net) (us []int64) {
	for at, ok := n.Next(); ok; at, ok = n.Next() {
		before := n.Counts()[Delivered]
		n.AdvanceTo(at)
		for range n.Counts()[Delivered] - before {
			us = append(us, at/1000)
		}
	}
	return us
}

func expectArrivals(t *testing.T, n *Net, want ...int64) {
	t.Helper()
	if got := arrivals(n); !slices.Equal(got, want) {
		t.Errorf("frames arrive at %v µs, want %v", got, want)
	}
	expect(t, "frames lost or delivered", n.Counts()[Dropped]+n.Counts()[Delivered],
		n.Counts()[Sent])
}

func TestUplinkQueuesAndDrops(t *testing.T) {
	n, a, b := line(t, Config{})
	n.SetLines(a.Address(), Line{BitsPerSecond: 8e6, QueueBytes: 3000, DelayNs: 100_000}, Line{})
	n.SetLines(b.Address(), Line{}, Line{DelayNs: 20_000})
	n.SetAllFaults(Faults{DelayNs: 3000})
	for range 5 {
		send(t, a, 0, kilobyte)
	}
	expectArrivals(t, n, 1123, 2123, 3123)
	up, _ := n.LineCounts(a.Address())
	expect(t, "uplink", up, LineCounts{Frames: 3, Bytes: 3000, QueueDrops: 2})
	send(t, b, 0, kilobyte)
	expectArrivals(t, n, 3126) // the other direction has no limit
}

// The downlink serves frames in the order in which they reach it, not in which they were sent.
func TestSendersShareADownlink(t *testing.T) {
	n, a, b := line(t, Config{})
	c := mustOpen(t, n, "c", b.Address())
	n.SetLines(b.Address(), Line{}, Line{BitsPerSecond: 8e6, QueueBytes: 2000})
	n.SetFaults(a.Address(), b.Address(), Faults{DelayNs: 1_500_000})
	for _, p := range []*Port{a, a, c, c, c} {
		send(t, p, 0, kilobyte)
	}
	expectArrivals(t, n, 1000, 2000, 3000)
	_, down := n.LineCounts(b.Address())
	expect(t, "downlink", down, LineCounts{Frames: 3, Bytes: 3000, QueueDrops: 2})
	numbers(b)
	expect(t, "cells in the pool", len(n.cells.pool), len(n.cells.all))
}

func TestFrameToAGroupTakesTheUplinkOnce(t *testing.T) {
	n, a, b := line(t, Config{})
	c := mustOpenTo(t, n, "c", nil, []Address{a.Address(), b.Address()})
	n.SetLines(c.Address(), Line{BitsPerSecond: 8e6, QueueBytes: 1}, Line{})
	send(t, c, 0, kilobyte)
	send(t, c, 0, kilobyte)
	expectArrivals(t, n, 1000, 1000)
}

func TestPathMTU(t *testing.T) {
	n, a, b := line(t, Config{})
	n.SetLines(a.Address(), Line{MTU: 1400}, Line{MTU: 1280})
	for _, length := range []int{1252, 1253, 1372, 1373} {
		send(t, a, 0, make([]byte, length))
		send(t, b, 0, make([]byte, length))
	}
	arrivals(n)
	up, down := n.LineCounts(a.Address())
	expect(t, "too long for the uplink", up.MTUDrops, 1)
	expect(t, "too long for the downlink", down.MTUDrops, 3)
	expect(t, "frames at a", len(numbers(a)), 1)
	expect(t, "frames at b", len(numbers(b)), 3)
}

// A queue holds as many bytes after a change of the rate as before.
func TestRateChanges(t *testing.T) {
	n, a, _ := line(t, Config{})
	n.SetLines(a.Address(), Line{BitsPerSecond: 8e6, QueueBytes: 3000}, Line{})
	send(t, a, 0, kilobyte)
	send(t, a, 0, kilobyte)
	n.SetLines(a.Address(), Line{BitsPerSecond: 80e6, QueueBytes: 3000}, Line{})
	send(t, a, 0, kilobyte)
	send(t, a, 0, kilobyte)
	expectArrivals(t, n, 300, 1000, 2000)
}

// The default limits hold a full line of 1 Gbit/s that takes 300 ms.
func TestLongFatLine(t *testing.T) {
	const frames, frameNs = 30_000, (DefaultMTU + Overhead) * 8
	n, a, b := line(t, Config{})
	n.SetLines(a.Address(), Line{BitsPerSecond: 1e9, QueueBytes: 1, DelayNs: 300e6}, Line{})
	full := make([]byte, DefaultMTU)
	for range frames {
		send(t, a, 0, full)
		n.AdvanceTo(n.Now() + frameNs)
		numbers(b)
	}
	expect(t, "frames lost", n.Counts()[Dropped]+n.Counts()[WireFull], 0)
	expect(t, "frames on their way", n.flights.Len(), 300_000_000/frameNs+1)
}

func TestNegativeLinePanics(t *testing.T) {
	n, a, _ := line(t, Config{})
	defer func() { expect(t, "a panic", recover() != nil, true) }()
	n.SetLines(a.Address(), Line{}, Line{BitsPerSecond: -1})
}

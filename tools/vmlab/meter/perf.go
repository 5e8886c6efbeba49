package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// This file samples the CPU with perf_event_open(2).

const (
	ringBytes = 16 << 20 // the ring holds a whole window, so it never wraps
	tracefs   = "/sys/kernel/tracing"
)

// samplePeriodsNs are those of the clocks that take samples. A single clock can fall into step with
// the round trips of a lone value, and then meets them at the same few points.
var samplePeriodsNs = []uint64{47_011, 59_999, 83_003}

// kind says what an event is.
type kind uint8

const (
	inProgram kind = iota // a sample
	inKernel              // a sample
	interruptBegins
	pollEnds // a driver has polled a NIC
	interruptEnds
)

// tracepoints mark the work that interrupts cause.
var tracepoints = []struct {
	name string
	kind kind
}{
	{"irq/irq_handler_entry", interruptBegins},
	{"irq/softirq_entry", interruptBegins},
	{"napi/napi_poll", pollEnds},
	{"irq/softirq_exit", interruptEnds},
}

// event is a sample or a tracepoint.
type event struct {
	kind kind
	pid  int
	ip   uint64
	raw  []byte // of a tracepoint
}

// record returns the events of a window, in their order. With traced it includes tracepoints. It
// leaves the closing to the meter's exit: that waits for RCU, which is slow under the load.
func record(traced bool, window func() error) ([]event, error) {
	clock, err := openClock(samplePeriodsNs[0], -1)
	if err != nil {
		return nil, err
	}
	ring, err := unix.Mmap(clock, 0, os.Getpagesize()+ringBytes, unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("map the ring of perf: %w", err)
	}
	for _, period := range samplePeriodsNs[1:] {
		if _, err := openClock(period, clock); err != nil {
			return nil, err
		}
	}
	kinds := map[uint16]kind{}
	for i := 0; traced && i < len(tracepoints); i++ {
		id, err := tracepointID(tracepoints[i].name)
		if err != nil {
			return nil, err
		}
		kinds[id] = tracepoints[i].kind
		if _, err := openEvent(unix.PERF_TYPE_TRACEPOINT, uint64(id), 1, clock); err != nil {
			return nil, err
		}
	}
	if err := unix.IoctlSetInt(clock, unix.PERF_EVENT_IOC_ENABLE, 0); err != nil {
		return nil, err
	}
	if err := window(); err != nil {
		return nil, err
	}
	if err := unix.IoctlSetInt(clock, unix.PERF_EVENT_IOC_DISABLE, 0); err != nil {
		return nil, err
	}
	const headAt = 1024 // data_head in struct perf_event_mmap_page
	written := binary.NativeEndian.Uint64(ring[headAt:])
	if written > ringBytes/2 {
		return nil, errors.New("the ring of perf is too small")
	}
	return parse(bytes.Clone(ring[os.Getpagesize():][:written]), kinds)
}

func openClock(periodNs uint64, leader int) (int, error) {
	return openEvent(unix.PERF_TYPE_SOFTWARE, unix.PERF_COUNT_SW_CPU_CLOCK, periodNs, leader)
}

// openEvent opens an event on CPU 0. With a leader of -1 it is disabled. Otherwise it writes into
// the leader's ring while the leader is enabled.
func openEvent(class uint32, config, period uint64, leader int) (int, error) {
	attr := unix.PerfEventAttr{Type: class, Config: config, Sample: period,
		Size:        unix.PERF_ATTR_SIZE_VER1,
		Sample_type: unix.PERF_SAMPLE_IP | unix.PERF_SAMPLE_TID | unix.PERF_SAMPLE_RAW}
	if leader < 0 {
		attr.Bits = unix.PerfBitDisabled
	}
	fd, err := unix.PerfEventOpen(&attr, -1, 0, leader, unix.PERF_FLAG_FD_CLOEXEC)
	if err == nil && leader >= 0 {
		err = unix.IoctlSetInt(fd, unix.PERF_EVENT_IOC_SET_OUTPUT, leader)
	}
	if err != nil {
		return -1, fmt.Errorf("open event %d of type %d of perf: %w", config, class, err)
	}
	return fd, nil
}

func tracepointID(name string) (uint16, error) {
	err := unix.Mount("tracefs", tracefs, "tracefs", 0, "")
	if err != nil && !errors.Is(err, unix.EBUSY) {
		return 0, fmt.Errorf("mount %s: %w", tracefs, err)
	}
	text, err := os.ReadFile(tracefs + "/events/" + name + "/id")
	if err != nil {
		return 0, err
	}
	id, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 16)
	return uint16(id), err
}

// parse decodes the records of a ring. The raw data of a tracepoint begins with its id, and that of
// a sample is zero.
func parse(ring []byte, kinds map[uint16]kind) (events []event, err error) {
	const ( // offsets in a record
		miscAt = 4
		sizeAt = 6
		ipAt   = 8
		pidAt  = 16
		rawAt  = 28
	)
	order := binary.NativeEndian
	for len(ring) > 0 {
		r := ring[:order.Uint16(ring[sizeAt:])]
		ring = ring[len(r):]
		if class := order.Uint32(r); class != unix.PERF_RECORD_SAMPLE {
			return nil, fmt.Errorf("perf lost or throttled samples (record of type %d)", class)
		}
		e := event{kind: inKernel, ip: order.Uint64(r[ipAt:]), pid: int(order.Uint32(r[pidAt:])),
			raw: r[rawAt:]}
		mode := order.Uint16(r[miscAt:]) & unix.PERF_RECORD_MISC_CPUMODE_MASK
		if traced, ok := kinds[order.Uint16(e.raw)]; ok {
			e.kind = traced
		} else if mode == unix.PERF_RECORD_MISC_USER {
			e.kind = inProgram
		}
		events = append(events, e)
	}
	return events, nil
}

package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
)

// loadConfig describes a load.
type loadConfig struct {
	Outstanding int           `json:"outstanding"`
	Size        int           `json:"size"`
	Rate        float64       `json:"rate"` // values/s, at random times; 0: a closed loop
	Warmup      time.Duration `json:"warmup"`
	Duration    time.Duration `json:"duration"`
}

// The bounds of a load.
const (
	minSize        = nameBytes
	maxSize        = 64 << 10
	maxOutstanding = 1 << 14
	drain          = 10 * time.Second // for outstanding values after the measurement
	writeBytes     = 256 << 10        // of one write, at most: the buffer stays in the cache
)

// load is the client: it has a fixed number of slots for outstanding values. Each value starts
// with a request ID, made of its slot and the slot's generation. The reply echoes the ID.
type load struct {
	loadConfig
	slots   []slot
	idle    []uint32 // free slots
	out     []byte   // buffer for one write: length, value, length, value
	end     int64    // of the measurement
	due     int64    // of an open loop's next value
	account *bench.Account
	strays  uint64 // answered without being outstanding, say twice
}

// slot tracks one outstanding value.
type slot struct {
	at   int64 // when the value became due
	turn uint32
	busy bool
}

func newLoad(cfg loadConfig, now int64) *load {
	each := lengthBytes + cfg.Size
	l := &load{
		loadConfig: cfg, slots: make([]slot, cfg.Outstanding),
		out: make([]byte, writeBytes/each*each),
		due: now, account: bench.NewAccount(now + int64(cfg.Warmup)),
	}
	l.end = l.account.From + int64(cfg.Duration)
	for i := range uint32(cfg.Outstanding) {
		l.idle = append(l.idle, i)
	}
	for at := 0; at < len(l.out); at += each {
		binary.LittleEndian.PutUint32(l.out[at:], uint32(cfg.Size))
		bench.FillPattern(l.out[at+lengthBytes:at+each], 0, uint64(at))
	}
	return l
}

// run returns once the measurement is over and all values are answered. One goroutine reads the
// available answers and writes as many new values. If a stall covers the whole measurement, the
// measurement is extended until it has one value.
func (l *load) run(conn net.Conn) (err error) {
	in, have := make([]byte, l.Outstanding*nameBytes), 0
	limit := time.Now().Add(l.Warmup + l.Duration + drain)
	_ = conn.SetDeadline(limit)
	var alarm *alarm
	if l.Rate > 0 {
		alarm, err = newAlarm(conn)
		if err != nil {
			return err
		}
		defer alarm.Close()
	}
	for now := dataplane.Now(); l.goesOn(now) || len(l.idle) < len(l.slots); {
		if err := l.submit(conn, now); err != nil {
			return err
		}
		if l.Rate > 0 && len(l.idle) > 0 && l.goesOn(now) {
			alarm.set(l.due - dataplane.Now())
		}
		n, err := conn.Read(in[have:])
		if errors.Is(err, os.ErrDeadlineExceeded) && time.Now().Before(limit) { // the alarm
			err = conn.SetReadDeadline(limit)
		}
		if err != nil {
			return err
		}
		now, have = dataplane.Now(), have+n
		whole := have - have%nameBytes
		for at := 0; at < whole; at += nameBytes {
			l.answered(in[at:], now)
		}
		have = copy(in, in[whole:have])
	}
	return nil
}

// goesOn reports whether more values are to come.
func (l *load) goesOn(now int64) bool {
	if l.Rate > 0 {
		now = l.due
	}
	return now < l.end || l.account.Values() == 0
}

// submit writes a value for each free slot, in an open loop only those that are due. As in
// bench.Load, the backlog of the warm-up is dropped.
func (l *load) submit(to io.Writer, now int64) (err error) {
	if l.Rate == 0 {
		l.due = now
	} else if now >= l.account.From {
		l.due = max(l.due, l.account.From)
	}
	at, n := 0, 0
	for ; n < len(l.idle) && l.due <= now && l.goesOn(now) && err == nil; n++ {
		p := &l.slots[l.idle[n]]
		p.at, p.busy = l.due, true
		p.turn++
		binary.LittleEndian.PutUint32(l.out[at+lengthBytes:], l.idle[n])
		binary.LittleEndian.PutUint32(l.out[at+lengthBytes+4:], p.turn)
		at += lengthBytes + l.Size
		if at == len(l.out) {
			_, err = to.Write(l.out)
			at = 0
		}
		if l.Rate > 0 {
			l.due += int64(rand.ExpFloat64() * 1e9 / l.Rate)
		}
	}
	l.idle = l.idle[:copy(l.idle, l.idle[n:])]
	if at > 0 {
		_, err = to.Write(l.out[:at])
	}
	return err
}

// alarm interrupts the Read of a connection. Go's timers would be up to a millisecond late, which
// would count as latency.
type alarm struct {
	*os.File
	fd int
}

func newAlarm(conn net.Conn) (*alarm, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("timerfd_create: %w", err)
	}
	a := &alarm{os.NewFile(uintptr(fd), "timerfd"), fd}
	go func() {
		for count := make([]byte, 8); ; _ = conn.SetReadDeadline(time.Unix(0, 1)) {
			if _, err := a.Read(count); err != nil {
				return
			}
		}
	}()
	return a, nil
}

func (a *alarm) set(ns int64) {
	_ = unix.TimerfdSettime(a.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(max(ns, 1))}, nil)
}

// answered frees the slot that an answer names.
func (l *load) answered(name []byte, now int64) {
	id, turn := binary.LittleEndian.Uint32(name), binary.LittleEndian.Uint32(name[4:])
	if id >= uint32(len(l.slots)) || !l.slots[id].busy || l.slots[id].turn != turn {
		l.strays++
		return
	}
	p := &l.slots[id]
	p.busy, l.idle = false, append(l.idle, id)
	l.account.Answer(p.at, now, 1)
}

// result returns the run, without its costs.
func (l *load) result() (*bench.Run, error) {
	open := uint64(len(l.slots) - len(l.idle))
	c := bench.ClientResult{
		Size: l.Size, Clients: 1, Outstanding: l.Outstanding,
		DurationNs: l.account.DurationNs(l.end),
		Submitted:  l.account.Values() + open, Unanswered: open,
	}
	if err := l.account.Fill(&c, l.Outstanding); err != nil {
		return nil, err
	}
	run, err := c.Run()
	if err != nil {
		return nil, err
	}
	if l.Rate > 0 {
		run.LatencyCorrectedUs = nil
	}
	if l.account.Values() == 0 {
		run.Problems = append(run.Problems, "no value was committed in the measurement")
	}
	if open > 0 {
		run.Problems = append(run.Problems, fmt.Sprintf("%d values were not answered", open))
	}
	if l.strays > 0 {
		run.Problems = append(run.Problems,
			fmt.Sprintf("%d values were answered that were not outstanding", l.strays))
	}
	return run, nil
}

package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
)

// loadConfig describes a load.
type loadConfig struct {
	Outstanding int           `json:"outstanding"`
	Size        int           `json:"size"`
	Warmup      time.Duration `json:"warmup"`
	Duration    time.Duration `json:"duration"`
}

// The bounds of a load.
const (
	minSize        = nameBytes
	maxSize        = 64 << 10
	maxOutstanding = 1 << 14
	longestNs      = int64(60e9)      // as in the bench: what took longer counts as a minute
	drain          = 10 * time.Second // for outstanding values after the measurement
	writeBytes     = 256 << 10        // of one write, at most: the buffer stays in the cache
)

// load is the client: a closed loop with a fixed number of slots for outstanding values. Each value
// starts with a request ID, made of its slot and the slot's generation. The reply echoes the ID.
type load struct {
	loadConfig
	slots      []slot
	idle       []uint32 // free slots
	out        []byte   // buffer for one write: length, value, length, value
	begin, end int64    // of the measurement
	last       int64    // when the last value of the measurement was answered
	measured   *hdrhistogram.Histogram
	values     uint64 // answered, of the measurement
	warmup     uint64 // answered, of the warm-up
	strays     uint64 // answered without being outstanding, say twice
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
		out:   make([]byte, writeBytes/each*each),
		begin: now + int64(cfg.Warmup), measured: hdrhistogram.New(1, longestNs, 3),
	}
	l.end = l.begin + int64(cfg.Duration)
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
func (l *load) run(conn net.Conn) error {
	in, have := make([]byte, l.Outstanding*nameBytes), 0
	goesOn := func(now int64) bool { return now < l.end || l.values == 0 }
	for now := dataplane.Now(); goesOn(now) || len(l.idle) < len(l.slots); {
		if goesOn(now) {
			if err := l.submit(conn, now); err != nil {
				return err
			}
		}
		n, err := conn.Read(in[have:])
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

// submit writes a value for each free slot.
func (l *load) submit(to io.Writer, now int64) error {
	at := 0
	for i, id := range l.idle {
		p := &l.slots[id]
		p.at, p.busy = now, true
		p.turn++
		binary.LittleEndian.PutUint32(l.out[at+lengthBytes:], id)
		binary.LittleEndian.PutUint32(l.out[at+lengthBytes+4:], p.turn)
		at += lengthBytes + l.Size
		if at == len(l.out) || i == len(l.idle)-1 {
			if _, err := to.Write(l.out[:at]); err != nil {
				l.idle = l.idle[i+1:]
				return err
			}
			at = 0
		}
	}
	l.idle = l.idle[:0]
	return nil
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
	if p.at < l.begin {
		l.warmup++
		return
	}
	l.values++
	l.last = now
	if l.measured.RecordValue(min(now-p.at, longestNs)) != nil {
		panic("peers: a latency outside its histogram")
	}
}

// result returns the run, without its costs.
func (l *load) result() (*bench.Run, error) {
	encoded, err := l.measured.Encode(hdrhistogram.V2CompressedEncodingCookieBase)
	if err != nil {
		return nil, fmt.Errorf("the histogram cannot be encoded: %w", err)
	}
	open := uint64(len(l.slots) - len(l.idle))
	c := bench.ClientResult{
		Size: l.Size, Clients: 1, Outstanding: l.Outstanding,
		DurationNs: max(l.end, l.last) - l.begin,
		Submitted:  l.values + open, Values: l.values, Warmup: l.warmup, Unanswered: open,
		HistogramV2: string(encoded),
	}
	if l.values > 0 {
		c.IntervalNs = int64(float64(c.DurationNs) * float64(l.Outstanding) / float64(l.values))
	}
	run, err := c.Run()
	if err != nil {
		return nil, err
	}
	if l.values == 0 {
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

package bench

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/dataplane"
)

// An Echo sends frames to a Reflector, which returns them; both are tasks of loops. Its phases:
//
//  1. Warm-up, from the first answer on.
//  2. Latency, with one frame in flight: a round trip is two hops.
//  3. Throughput, with many frames in flight: how many return in a second.
//
// A round trip is from before a frame is sent until after it is received, as in a run.

// EchoConfig describes an echo. Times are nanoseconds.
type EchoConfig struct {
	// bytes of a frame's payload, at least 16; the port's MTU where that is less
	Size     int   `json:"size"`
	UnderWay int   `json:"under_way"` // frames in flight in the throughput phase
	WarmupNs int64 `json:"warmup_ns"`
	HopNs    int64 `json:"hop_ns"`  // duration of the latency phase
	RateNs   int64 `json:"rate_ns"` // duration of the throughput phase
}

// EchoResult has the figures of an echo.
type EchoResult struct {
	Size     int     `json:"size"`
	UnderWay int     `json:"under_way"`
	Rounds   uint64  `json:"rounds"` // round trips with one frame in flight
	RoundUs  Latency `json:"round_us"`
	PerS     float64 `json:"per_s"` // frames echoed per second in the throughput phase
	Lost     uint64  `json:"lost"`
}

// Frames of an echo: a sequence and the time at which it was sent.
const (
	offEchoSequence = 0
	offEchoSent     = 8
	leastEcho       = 16
)

// MaxUnderWay is the number of frames that the rings of every port hold.
const MaxUnderWay = 1024

const (
	echoBurst = 64
	// frames in flight count as lost after this silence; a loop may be descheduled that long
	giveUpNs = 200e6
	// bounds the wait for the first answer, and each phase
	echoBoundNs = 20e9
	// minimum echoed frames per phase; a phase runs past its duration to reach this
	leastEchoes = 100
)

type echoPart uint8

const (
	echoWarmup echoPart = iota
	echoHop
	echoRate
	echoOver
)

// Echo is the end that sends. It implements dataplane.Task.
type Echo struct {
	// Clock is read when frames have arrived. If it is nil, time stands still during a cycle.
	Clock func() int64

	cfg  EchoConfig
	port dataplane.Port
	peer dataplane.Peer
	done func()

	part     echoPart
	began    int64 // start of the current phase; 0: no answer yet
	first    int64 // when the first frame was sent; 0: none was
	heard    int64 // time of the last answer, or of a later send with nothing in flight
	sequence uint64
	valid    uint64 // answers with a lower sequence are ignored
	open     int    // frames in flight
	came     uint64 // answers in this phase
	lost     uint64
	took     int64 // duration of the third phase
	rounds   *hdrhistogram.Histogram
	rx, tx   []dataplane.Frame
}

// NewEcho makes the end that sends, to a peer of its port. At the end it calls done, on the loop.
// Nothing is allocated afterwards.
func NewEcho(cfg EchoConfig, port dataplane.Port, peer dataplane.Peer, done func()) (*Echo, error) {
	switch {
	case cfg.Size < leastEcho:
		return nil, fmt.Errorf("bench: frames of %d bytes, want at least %d", cfg.Size, leastEcho)
	case cfg.UnderWay < 1 || cfg.UnderWay > MaxUnderWay:
		return nil, fmt.Errorf("bench: %d frames in flight, want 1 to %d",
			cfg.UnderWay, MaxUnderWay)
	case cfg.WarmupNs < 0 || cfg.HopNs <= 0 || cfg.RateNs <= 0:
		return nil, fmt.Errorf("bench: an echo of %d, %d and %d ns: want positive times",
			cfg.WarmupNs, cfg.HopNs, cfg.RateNs)
	}
	cfg.Size = min(cfg.Size, port.MTU())
	return &Echo{
		cfg: cfg, port: port, peer: peer, done: done, rounds: newHistogram(),
		rx: make([]dataplane.Frame, echoBurst), tx: make([]dataplane.Frame, echoBurst),
	}, nil
}

// Cycle receives the frames that returned and sends new ones.
func (e *Echo) Cycle(now int64) (work int) {
	if e.part == echoOver {
		return 0
	}
	work, now = e.receive(now)
	e.advance(now)
	if e.part != echoOver {
		work += e.send(now)
		e.port.Flush()
	}
	return work
}

// Deadline returns when the next cycle is due even if nothing arrives.
func (e *Echo) Deadline() int64 {
	switch {
	case e.part == echoOver:
		return math.MaxInt64
	case e.open < e.want():
		return 0
	}
	due := e.heard + giveUpNs
	if e.began > 0 && e.came >= leastEchoes {
		due = min(due, e.began+e.partNs())
	}
	return due
}

func (e *Echo) want() int {
	if e.part == echoRate {
		return e.cfg.UnderWay
	}
	return 1
}

func (e *Echo) partNs() int64 {
	return [...]int64{echoWarmup: e.cfg.WarmupNs, echoHop: e.cfg.HopNs,
		echoRate: e.cfg.RateNs}[e.part]
}

// receive returns the number of frames, and the time after the last has arrived.
func (e *Echo) receive(now int64) (n int, after int64) {
	for range 4 {
		got := e.port.RxBurst(e.rx)
		if got > 0 && e.Clock != nil {
			now = e.Clock()
		}
		for i := range got {
			e.take(now, e.rx[i].Data)
		}
		e.port.Free(e.rx[:got])
		n += got
		if got < echoBurst {
			break
		}
	}
	return n, now
}

func (e *Echo) take(now int64, frame []byte) {
	if len(frame) < leastEcho ||
		binary.LittleEndian.Uint64(frame[offEchoSequence:])-e.valid >= e.sequence-e.valid {
		return // of an earlier phase, or of another echo
	}
	if e.began == 0 {
		e.began = now
	}
	e.open--
	e.came++
	e.heard = now
	if e.part == echoHop {
		record(e.rounds, min(max(now-int64(binary.LittleEndian.Uint64(frame[offEchoSent:])), 0),
			highestNs), 1)
	}
}

// advance goes on to the next phase when its time has come, and gives up lost frames.
func (e *Echo) advance(now int64) {
	if e.open > 0 && now-e.heard >= giveUpNs {
		if e.began > 0 {
			e.lost += uint64(e.open)
		}
		e.forget()
	}
	if e.first > 0 && e.began == 0 && now-e.first >= echoBoundNs {
		e.part = echoOver
		e.done()
		return
	}
	if e.part == echoRate {
		e.took = now - e.began
	}
	if took := now - e.began; e.began == 0 || took < e.partNs() || e.came < leastEchoes &&
		took < echoBoundNs {
		return
	}
	if e.part != echoRate {
		e.came = 0
	}
	e.part++
	e.began = now
	e.forget()
	if e.part == echoOver {
		e.done()
	}
}

// forget ignores the answers to all frames sent so far.
func (e *Echo) forget() { e.open, e.valid = 0, e.sequence }

func (e *Echo) send(now int64) (sent int) {
	for missing := e.want() - e.open; missing > 0; {
		got := e.port.Alloc(e.tx[:min(missing, echoBurst)])
		for i := range got {
			f := &e.tx[i]
			f.Data, f.Peer = f.Data[:e.cfg.Size], e.peer
			binary.LittleEndian.PutUint64(f.Data[offEchoSequence:], e.sequence+uint64(i))
			binary.LittleEndian.PutUint64(f.Data[offEchoSent:], uint64(now))
		}
		took := e.port.TxBurst(e.tx[:got])
		e.port.Free(e.tx[took:got])
		if e.open == 0 && took > 0 {
			e.heard = now
		}
		e.sequence += uint64(took)
		e.open += took
		missing -= took
		sent += took
		if took == 0 || took < got {
			break // the port is full: the next cycle sends the rest
		}
	}
	if e.first == 0 && sent > 0 {
		e.first = now
	}
	return sent
}

// Result returns the figures. Call it after the loop's end. If the loop was stopped before the
// throughput phase, PerS is 0.
func (e *Echo) Result() (EchoResult, error) {
	r := EchoResult{Size: e.cfg.Size, UnderWay: e.cfg.UnderWay,
		Rounds: uint64(e.rounds.TotalCount()), RoundUs: latencyOf(e.rounds), Lost: e.lost}
	if r.Rounds == 0 || e.part == echoOver && e.came == 0 {
		return r, fmt.Errorf("bench: the echo did not end in time: %d frames returned one by one, "+
			"then %d of many", r.Rounds, e.came)
	}
	if e.took > 0 {
		r.PerS = float64(e.came) * 1e9 / float64(e.took)
	}
	return r, nil
}

// Reflector returns every frame to its sender. It implements dataplane.Task.
type Reflector struct {
	port   dataplane.Port
	rx, tx []dataplane.Frame
}

// NewReflector makes the end that returns frames.
func NewReflector(port dataplane.Port) *Reflector {
	return &Reflector{port: port, rx: make([]dataplane.Frame, echoBurst),
		tx: make([]dataplane.Frame, echoBurst)}
}

// Cycle returns the frames that arrived. If the port has no free frame, they are lost.
func (r *Reflector) Cycle(int64) (work int) {
	for range 4 {
		got := r.port.RxBurst(r.rx)
		if got == 0 {
			break
		}
		n := r.port.Alloc(r.tx[:got])
		for i := range n {
			f := &r.tx[i]
			f.Data = f.Data[:copy(f.Data[:cap(f.Data)], r.rx[i].Data)]
			f.Peer = r.rx[i].Peer
		}
		took := r.port.TxBurst(r.tx[:n])
		r.port.Free(r.tx[took:n])
		r.port.Free(r.rx[:got])
		work += got
		if got < echoBurst {
			break
		}
	}
	if work > 0 {
		r.port.Flush()
	}
	return work
}

// Deadline is never, since a Reflector only answers.
func (r *Reflector) Deadline() int64 { return math.MaxInt64 }

// NewWire compares a run's median latency with the echo's time for the same number of hops.
func NewWire(hops int, e *EchoResult, medianUs float64) *Wire {
	w := &Wire{Hops: float64(hops), HopUs: e.RoundUs.P50 / 2, EchoPerS: e.PerS}
	w.FloorUs = w.Hops * w.HopUs
	if w.FloorUs > 0 {
		w.RatioFloor = medianUs / w.FloorUs
	}
	return w
}

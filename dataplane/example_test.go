package dataplane_test

import (
	"fmt"
	"math"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/mem"
)

// echo is a task that sends every frame back to where it came from.
type echo struct {
	port   dataplane.Port
	rx, tx [32]dataplane.Frame
}

func (e *echo) Cycle(now int64) (work int) {
	allocated := e.port.Alloc(e.tx[:]) // first: never receive what cannot be answered
	n := e.port.RxBurst(e.rx[:allocated])
	for i, frame := range e.rx[:n] {
		e.tx[i].Peer = frame.Peer
		e.tx[i].Data = append(e.tx[i].Data, frame.Data...) // in place: the capacity is the MTU
	}
	e.port.Free(e.rx[:n])
	sent := e.port.TxBurst(e.tx[:n])
	e.port.Free(e.tx[sent:allocated]) // those not needed, and those not taken
	e.port.Flush()
	return n
}

func (e *echo) Deadline() int64 { return math.MaxInt64 } // it has nothing to do by itself

// A loop owns one end of a link and echoes what it gets. This goroutine owns the other end.
func Example() {
	near, far, err := mem.NewPair(mem.Config{})
	if err != nil {
		fmt.Println(err)
		return
	}
	loop, err := dataplane.NewLoop(dataplane.LoopConfig{
		Name:  "echo",
		Core:  dataplane.NoCore,
		Idle:  dataplane.IdleBlock, // IdleSpin for a loop with a core of its own
		Ports: []dataplane.Port{far},
	}, &echo{port: far})
	if err != nil {
		fmt.Println(err)
		return
	}
	ended := make(chan error)
	go func() { ended <- loop.Run() }()

	var frames [3]dataplane.Frame
	n := near.Alloc(frames[:])
	for i := range frames[:n] {
		frames[i].Peer = 0 // a mem port has one peer
		frames[i].Data = fmt.Appendf(frames[i].Data, "frame %d", i)
	}
	near.TxBurst(frames[:n]) // it takes all: the ring is empty
	near.Flush()
	for came := 0; came < n; {
		k := near.RxBurst(frames[:])
		for _, frame := range frames[:k] {
			fmt.Printf("%s came back\n", frame.Data)
		}
		near.Free(frames[:k])
		came += k
	}

	loop.Stop()
	fmt.Println("loop ended:", <-ended)
	near.Close()
	far.Close()

	// Output:
	// frame 0 came back
	// frame 1 came back
	// frame 2 came back
	// loop ended: <nil>
}

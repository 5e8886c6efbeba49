package hosts

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/bench"
)

// Both ends of a connection send messages as lines of JSON. They skip other lines, which a login
// script may print.

// Kinds of messages. The agent answers requests in their order, each with a reply of the same ID.
const (
	kindAlive = "alive" // both ends, once in each heartbeat

	kindInspect = "inspect" // a request with a Need; the reply has Facts
	kindListen  = "listen"  // a request with a Probe; the reply has PortBusy
	kindProbe   = "probe"   // a request; the reply has Paths
	kindPlan    = "plan"    // a request with a Tuning; the reply has Changes and Findings
	kindTune    = "tune"    // a request with a Tuning; the reply has Findings
	kindStart   = "start"   // a request with a Job; the reply has Findings
	kindAsk     = "ask"     // a request with a Text for the job's socket; the reply has its Answer
	kindKill    = "kill"    // a request: kill the job with -9
	kindRestart = "restart" // a request: start the killed job again
	kindStop    = "stop"    // a request; the reply has a Record, and the Result of a client

	kindCopied = "copied" // the script has read one more chunk of the program
	kindHello  = "hello"  // the agent's first message, with its directory as Text
	kindReply  = "reply"
	kindStep   = "step"  // Text is the client's line about a step of its sweep
	kindExit   = "exit"  // the job has ended by itself
	kindClean  = "clean" // the agent's last message; its Changes have outlasted the clean-up
)

// message has the fields of all kinds.
type message struct {
	Kind  string `json:"kind"`
	ID    int    `json:"id,omitempty"`
	Text  string `json:"text,omitempty"`
	Error string `json:"error,omitempty"`

	Version string       `json:"version,omitempty"` // of the agent
	Need    *need        `json:"need,omitempty"`
	Facts   *facts       `json:"facts,omitempty"`
	Tuning  *tuning      `json:"tuning,omitempty"`
	Job     *job         `json:"job,omitempty"`
	Result  *bench.Suite `json:"result,omitempty"`
	Record  *record      `json:"record,omitempty"`

	Answer json.RawMessage `json:"answer,omitempty"`

	Probe    *probe   `json:"probe,omitempty"`
	Paths    []path   `json:"paths,omitempty"`
	PortBusy bool     `json:"port_busy,omitempty"`
	Changes  []string `json:"changes,omitempty"`
	Findings []string `json:"findings,omitempty"` // what may cost speed
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// An end gives the other up after maxSilent heartbeats without a message. It counts its own
// heartbeats, so that a stall of its machine is no silence.
const (
	heartbeat = time.Second
	maxSilent = 15
)

var errSilent = fmt.Errorf("the connection has been silent for %v", maxSilent*heartbeat)

// channel is one end of a connection. Its methods are safe for concurrent use.
type channel struct {
	mu     sync.Mutex
	to     io.Writer
	silent atomic.Int32 // heartbeats since the last message
}

// send writes a message. It reports no error, since receive notices a broken connection.
func (c *channel) send(m message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = json.NewEncoder(c.to).Encode(m)
}

// receive calls handle for each message, until the input ends.
func (c *channel) receive(from io.Reader, handle func(message)) {
	lines := bufio.NewReader(from)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return
		}
		var m message
		if json.Unmarshal(line, &m) == nil && m.Kind != "" {
			c.silent.Store(0)
			handle(m)
		}
	}
}

// keepAlive sends heartbeats until ctx ends, or returns errSilent. A write that blocks does not
// delay that.
func (c *channel) keepAlive(ctx context.Context, period time.Duration) error {
	ticker := time.NewTicker(period)
	defer ticker.Stop()
	var sending atomic.Bool
	for c.silent.Add(1) <= maxSilent {
		if sending.CompareAndSwap(false, true) {
			go func() {
				c.send(message{Kind: kindAlive})
				sending.Store(false)
			}()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
	return errSilent
}

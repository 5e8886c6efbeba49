package replica

import (
	"errors"
	"testing"

	"wirepaxos/paxos/internal/shell/vmclock"
	"wirepaxos/paxos/internal/shell/vmclock/vmclocktest"
)

func TestResumedClientSendsNothing(t *testing.T) {
	all, cfg, err := LocalWithClients(1, func(c *Config) { c.Machine = &counter{} })
	if err != nil {
		t.Fatal(err)
	}
	defer all[0].Close()
	c, err := Dial(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	device := vmclocktest.New(t, true)
	c.mu.Lock()
	c.generation = vmclock.Map(device.Path).Generation()
	device.Resume()
	before := c.port.Counters().TxFrames
	c.mu.Unlock()

	_, err = c.Submit(t.Context(), []byte("x"))
	c.mu.Lock()
	defer c.mu.Unlock()
	sent := c.port.Counters().TxFrames - before
	if !errors.Is(err, ErrResumed) || sent != 0 {
		t.Errorf("it has sent %d frames, and got %v", sent, err)
	}
}

package rig

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/paxos/replica"
)

// Sender says how an application keeps its commands in flight.
type Sender string

const (
	SenderStream Sender = "stream" // a loop polls a replica.Stream
	SenderStart  Sender = "start"  // one goroutine calls Client.Start
)

// serviceLoad is a closed loop of commands to a numberer.
type serviceLoad struct {
	command []byte
	window  int // commands in flight
	account *bench.Account
	end     int64 // no command is sent from then on

	answers, sum uint64 // sum adds up the results
	err          error  // the first one
}

// send measures a load, and writes the file serviceRun.
func (e *ServiceEnd) send(ctx context.Context, config replica.ClientConfig, core int) (err error) {
	l := &serviceLoad{command: make([]byte, e.Load.Size),
		window: e.Load.Clients * e.Load.Outstanding}
	if e.Sender == SenderStream {
		err = l.stream(ctx, config, core, &e.Load)
	} else {
		err = l.start(ctx, config, &e.Load)
	}
	if err = cmp.Or(err, l.err); err != nil {
		return err
	}
	result := bench.ClientResult{Size: e.Load.Size, Clients: 1, Outstanding: l.window,
		DurationNs: l.account.DurationNs(l.end)}
	if err := l.account.Fill(&result, l.window); err != nil {
		return err
	}
	run, err := result.Run()
	if err != nil {
		return err
	}
	if l.sum != l.answers*(l.answers-1)/2 {
		run.Problems = append(run.Problems, "the commands were not applied once each")
	}
	text, err := json.Marshal(run)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(e.Dir, serviceRun), text, 0o600)
}

// begin begins the warm-up.
func (l *serviceLoad) begin(times *Load) {
	l.account = bench.NewAccount(dataplane.Now() + int64(times.Warmup))
	l.end = l.account.From + int64(times.Duration)
}

// goesOn reports whether to send another command. A stall extends the load until it has a value.
func (l *serviceLoad) goesOn(now int64) bool { return now < l.end || l.account.Last == 0 }

// take counts an outcome, and returns the command's number.
func (l *serviceLoad) take(result []byte, err error) (number uint64) {
	if err != nil {
		l.err = cmp.Or(l.err, err)
		return 0
	}
	number = binary.LittleEndian.Uint64(result)
	l.answers++
	l.sum += number
	return number
}

// start runs the load through Client.Start.
func (l *serviceLoad) start(ctx context.Context, config replica.ClientConfig, times *Load) error {
	client, err := replica.Dial(ctx, config)
	if err != nil {
		return err
	}
	type outcome struct {
		sentAt int64
		result []byte
		err    error
	}
	outcomes := make(chan outcome, l.window)
	l.begin(times)
	for open := 0; ; open-- {
		for ; open < l.window && l.err == nil; open++ {
			now := dataplane.Now()
			if !l.goesOn(now) {
				break
			}
			client.Start(ctx, l.command, func(result []byte, err error) {
				outcomes <- outcome{now, result, err}
			})
		}
		if open == 0 {
			return client.Close()
		}
		o := <-outcomes
		l.take(o.result, o.err)
		l.account.Answer(o.sentAt, dataplane.Now(), 1)
	}
}

// streamTask runs a serviceLoad through a Stream.
type streamTask struct {
	*replica.Stream
	load    *serviceLoad
	loop    *dataplane.Loop
	offered uint64
	counted uint64 // the commands below are in the account
	sentAt  [replica.StreamWindow]int64
}

// stream runs the load through a Stream, on a loop like that of `wirepaxos client`.
func (l *serviceLoad) stream(ctx context.Context, config replica.ClientConfig, core int,
	times *Load) (err error) {
	t := &streamTask{load: l}
	t.Stream, err = replica.DialStream(ctx, config, t.done)
	if err != nil {
		return err
	}
	t.loop, err = newLoop("stream", config.File.Idle, core, t.Port(), t)
	if err == nil {
		defer context.AfterFunc(ctx, t.loop.Stop)()
		l.begin(times)
		err = t.loop.Run()
	}
	return errors.Join(err, t.Close())
}

func (t *streamTask) done(tag uint64, result []byte, err error) {
	if number := t.load.take(result, err); number != tag && t.load.err == nil {
		t.load.err = fmt.Errorf("command %d of the stream was applied as number %d", tag, number)
	}
}

// Cycle reads the clock as a bench.Load does: after it has received, and before it sends.
func (t *streamTask) Cycle(now int64) (work int) {
	l := t.load
	work = t.Stream.Cycle(now)
	if t.Pending() == l.window {
		return work
	}
	now = dataplane.Now()
	t.count(now)
	for t.Pending() < l.window && l.err == nil && l.goesOn(now) {
		taken, err := t.Offer(t.offered, l.command)
		if !taken {
			l.err = err
			break
		}
		t.sentAt[t.offered%replica.StreamWindow] = now
		t.offered++
	}
	if t.Pending() == 0 {
		t.loop.Stop()
	}
	return work + t.Flush(now)
}

// count adds the new answers to the account. It records those of one cycle's offers together.
func (t *streamTask) count(now int64) {
	for t.counted < t.load.answers {
		first := t.counted
		sentAt := t.sentAt[first%replica.StreamWindow]
		for t.counted < t.load.answers && t.sentAt[t.counted%replica.StreamWindow] == sentAt {
			t.counted++
		}
		t.load.account.Answer(sentAt, now, int(t.counted-first))
	}
}

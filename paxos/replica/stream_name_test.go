package replica

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/internal/alloctest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/internal/core/wire"
)

// signer answers a command with the name of its stream and its length.
type signer struct{ counter }

func (*signer) IsShort(command []byte) bool {
	if strings.Trim(string(command), "x") != "" {
		panic(fmt.Sprintf("IsShort gets %q", command))
	}
	return true
}

func (*signer) Apply(c Command) []byte { return fmt.Append(nil, c.Stream, len(c.Data)) }

func (s *testStream) expectLastTag(want uint64, wantOK bool) {
	s.t.Helper()
	tag, ok := s.LastTag()
	if tag != want || ok != wantOK {
		s.t.Fatalf("the last tag is %d, %v; want %d, %v", tag, ok, want, wantOK)
	}
	if ok {
		s.offered = tag + 1
		s.reported = tag + 1
	}
}

func TestSuccessorFencesAStream(t *testing.T) {
	t.Parallel()
	d, c := newServed(t, func(int) Machine { return &signer{} })
	cfg := ClientConfig{File: d.file, KeyFile: d.keyFile, StreamName: "gate"}
	first := dialStream(t, cfg)
	first.expectLastTag(0, false)
	first.offer("", strings.Repeat("x", 15_325), strings.Repeat("x", 100_000))
	first.expect("gate0", "gate15325", "gate100000")
	result, err := c.Submit(within(t, time.Minute), []byte("x"))
	if err != nil || string(result) != "1" {
		t.Errorf("a Client gets %q, %v", result, err)
	}

	dialStream(t, cfg).expectLastTag(2, true)
	first.offer("x", strings.Repeat("x", 100_000))
	first.expect(ErrNotApplied.Error(), ErrNotApplied.Error())
	if !errors.Is(first.Err(), ErrFenced) {
		t.Errorf("the old stream ends with %v", first.Err())
	}

	d.replicas[0].RequestCheckpoint()
	for i := range 3 {
		d.close(i)
	}
	for i := range 3 {
		must(t, d.openWith(i, &signer{}))
	}
	third := dialStream(t, cfg)
	third.expectLastTag(2, true)
	third.offer("xx")
	must(t, third.ForgetName(within(t, time.Minute)))
	third.expect("gate2")
	if taken, _ := third.Offer(4, nil); taken {
		t.Error("a stream goes on without its name")
	}
	dialStream(t, cfg).expectLastTag(0, false)
}

func TestNamesNeedTheirLevel(t *testing.T) {
	m := &journal{}
	c := newCallee(m)
	named := orderedCallsOf(1, "a")
	named[16] |= 0x80
	c.take(wire.LevelNames-1, named)
	if c.applier.ignored.Load() != 1 {
		t.Error("a named call counts below its level")
	}
	_, err := DialStream(t.Context(), ClientConfig{StreamName: strings.Repeat("x", 256)}, nil)
	if err == nil || !strings.Contains(err.Error(), "StreamName has 256 bytes") {
		t.Errorf("a long name gets %v", err)
	}
}

func TestStreamQueries(t *testing.T) {
	_, cfg := newCounters(t, EventRing{Name: "events", Bytes: smallRing})
	s := dialStream(t, cfg)
	s.offer("3")
	s.expect("")
	var got []string
	note := func(result []byte, at EventPosition, err error) {
		got = append(got, fmt.Sprintf("%s at %d %v", result, at.Index, errors.Is(err, ErrClosed)))
	}
	taken := 0
	for ok := true; ok; taken++ {
		ok, _ = s.QueryPosition(nil, note)
	}
	must(t, s.Drain(within(t, time.Minute)))
	if taken != StreamQueries+1 || len(got) != StreamQueries || got[0] != "3 at 3 false" {
		t.Errorf("%d queries get %q", taken-1, got)
	}
	if _, err := s.Query(make([]byte, MaxQuery+1), nil); !errors.Is(err, ErrNotApplied) {
		t.Errorf("a long query gets %v", err)
	}
	got = nil
	_, err := s.QueryPosition(nil, note)
	must(t, errors.Join(err, s.Close()))
	if len(got) != 1 || got[0] != " at 0 true" {
		t.Errorf("Close gives a query %q", got)
	}
}

// echoer returns each query.
type echoer struct{ counter }

func (*echoer) Query(query []byte) []byte { return query }

func TestNamedStreamWithQueriesAllocatesNothing(t *testing.T) {
	key := newKeyFile(t)
	_, address, _ := openAlone(t, key, &echoer{})
	s := dialStream(t, ClientConfig{Peers: address, KeyFile: key, StreamName: "gate"})
	s.done = func(uint64, []byte, error) {}
	query, command := []byte("query"), []byte("0")
	answered := 0
	plain := func(result []byte, _ error) { answered += len(result) / len(query) }
	positioned := func(result []byte, _ EventPosition, _ error) { plain(result, nil) }
	load := func() {
		for range 500 {
			answered = 0
			_, _ = s.Offer(0, command)
			_, _ = s.Query(query, plain)
			_, _ = s.QueryPosition(query, positioned)
			for answered < 2 || s.Pending() > 0 {
				s.Cycle(dataplane.Now())
			}
		}
	}
	load()
	if n := alloctest.PerRun(1, load); n > 0 && !tier.DetectsRaces() {
		t.Errorf("%d allocations", n)
	}
}

package node

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// toldLog collects the records of Spec.Log.
type toldLog struct{ bytes.Buffer }

func (r *toldLog) log() *slog.Logger {
	return slog.New(slog.NewJSONHandler(r, &slog.HandlerOptions{
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		}}))
}

// expect compares the records since the last call, as JSON without the time.
func (r *toldLog) expect(t *testing.T, want ...string) {
	t.Helper()
	got := strings.TrimSpace(r.String())
	r.Reset()
	if got != strings.Join(want, "\n") {
		t.Errorf("it told:\n%s\nwant:\n%s", got, strings.Join(want, "\n"))
	}
}

// Dropped frames are logged once for each source and reason, with a count, and again only if there
// were more.
func TestDropsAreToldBySource(t *testing.T) {
	var told toldLog
	r := newRig(t, rigFile(t), "m", func(s *Spec) { s.Log = told.log() })
	look := func() { r.logDrops(func(read func()) error { read(); return nil }) }
	sound := r.frame(acceptor1, proposer4, paxos.Message{Kind: wire.KindTrimmed})
	altered := bytes.Clone(sound)
	altered[len(altered)-1]++
	const dropped = `{"level":"WARN","msg":"frames were dropped","group":1,"node":3,"reason":`
	for range 2 {
		r.receive("a", altered, altered, sound)
		r.receive("a", altered, []byte("short"))
		r.receive("b", altered, sound) // acceptor1 is at a
		r.ports["l"].Counters().RxStrangers += 5
		look()
		told.expect(t,
			dropped+`"short","count":1,"address":"a","peers":[1]}`,
			dropped+`"check","count":3,"address":"a","peers":[1]}`,
			dropped+`"check","count":1,"address":"b","peers":[2]}`,
			dropped+`"source","count":1,"address":"b","peers":[2]}`,
			dropped+`"stranger","count":5,"interface":"","queue":0,"address":""}`)
		r.receive("a", sound)
		look()
		told.expect(t)
	}
	r.logDrops(func(func()) error { return fmt.Errorf("the loop hangs") })
	if c := r.node.Counters.Dropped; c[wire.DropCheck] != 8 || c[wire.DropSource] != 2 {
		t.Errorf("counted %v", c)
	}
}

// An event is logged with its nonzero fields, as a warning if it may need an operator.
func TestEventsAreRecords(t *testing.T) {
	var told toldLog
	for _, c := range []struct {
		event paxos.Event
		want  string
	}{
		{paxos.Event{Kind: paxos.EventPreempted, Ballot: wire.MakeBallot(2, 4),
			Other: wire.MakeBallot(3, 9)},
			`"event":"preempted","ballot":"2.4","other_ballot":"3.9"`},
		{paxos.Event{Kind: paxos.EventStoreFull, Node: 1, Instance: 70},
			`"event":"store-full","peer":1,"instance":70`},
		{paxos.Event{Kind: paxos.EventMembers, Instance: 70, Count: 3},
			`"event":"members","instance":70,"epoch":3`},
		{paxos.Event{Kind: paxos.EventChanging, Node: 2, Count: 1},
			`"event":"changing","peer":2,"replaces":1`},
		{paxos.Event{Kind: paxos.EventHeldBack, Node: 5, Count: 900},
			`"event":"held-back","peer":5,"count":900`},
		{paxos.Event{Kind: paxos.EventResigned, Ballot: wire.MakeBallot(2, 4),
			Leadership: paxos.Leadership{Cause: outbox.CauseStuck}},
			`"event":"resigned","ballot":"2.4","reason":"stuck"`},
	} {
		logNotice(told.log(), &Notice{Node: 4, Role: cluster.Proposer, Event: c.event})
		level := "INFO"
		if k := c.event.Kind; k == paxos.EventStoreFull || k == paxos.EventHeldBack {
			level = "WARN"
		}
		text, _ := json.Marshal(recordMessage(&c.event))
		told.expect(t, fmt.Sprintf(`{"level":%q,"msg":%s,"node":4,"role":"proposer",%s}`, level,
			text, c.want))
	}
}

// The message of every record begins with its subject. Registrations are only for debugging.
func TestRecordsHaveSubjects(t *testing.T) {
	subject := regexp.MustCompile(
		`"msg":"((node|acceptor|learner) \d|(this node|the|there is|no quorum|delivery) )`)
	for kind := paxos.EventLeading; kind.String() != "?"; kind++ {
		var told toldLog
		logNotice(told.log(), &Notice{Node: 4, Event: paxos.Event{Kind: kind}})
		if kind == paxos.EventRegistered {
			told.expect(t)
		} else if !subject.Match(told.Bytes()) {
			t.Errorf("the record has no subject: %s", told.String())
		}
	}
}

// A replica's own client leaves a registration behind at each learner that it has tried.
func TestClientsThatMoveOnAreNoWarning(t *testing.T) {
	for role, isLogged := range map[cluster.Roles]bool{cluster.Learner: false,
		cluster.Proposer: true} {
		var told toldLog
		logNotice(told.log(), &Notice{Node: 4, Role: role,
			Event: paxos.Event{Kind: paxos.EventLeaseExpired, Node: 2}})
		if (told.Len() > 0) != isLogged {
			t.Errorf("%v: the log has %q", role, told.String())
		}
	}
}

// lineChannel gets what is written, a line each.
type lineChannel chan string

func (c lineChannel) Write(line []byte) (int, error) {
	c <- string(line)
	return len(line), nil
}

// Spec.Log gets all warnings, and the dropped frames both periodically and at shutdown.
func TestProcessTellsItsLog(t *testing.T) {
	told := make(lineChannel, 100)
	r := newRig(t, rigFile(t), "m", func(s *Spec) {
		s.Log = slog.New(slog.NewJSONHandler(told, nil))
		s.Warn = func(string, ...any) { t.Error("Warn was called, though there is a log") }
		s.Notice = func(Notice) { t.Error("Notice was called, though there is a log") }
	})
	expect := func(text string) {
		t.Helper()
		for bound := time.After(5 * time.Minute); ; {
			select {
			case line := <-told:
				if strings.Contains(line, text) {
					return
				}
			case <-bound:
				t.Fatalf("it did not tell %s", text)
			}
		}
	}
	r.spec.warn("disk %d is slow", 7)
	expect(`"level":"WARN","msg":"disk 7 is slow","group":1}`)
	r.node.hooks.notice(Notice{Node: 4, Role: cluster.Proposer,
		Event: paxos.Event{Kind: paxos.EventLeading}})
	r.receive("a", []byte("short"))
	r.dropInterval = time.Millisecond
	ended := make(chan error)
	go func() { ended <- r.Run() }()
	expect(`"event":"leading"`)
	expect(`"reason":"short","count":1,"address":"a"`)
	r.Inspect(func() {
		r.Stop()
		r.border("a", make([]byte, paxos.FrameHeaderSize))
	})
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	expect(`"reason":"magic"`)
}

// Without a log, and without Notice, only the end of delivery is a warning.
func TestProcessWarnsOfNoDelivery(t *testing.T) {
	told := make(chan string, 100)
	r := newRig(t, rigFile(t), "m", func(s *Spec) {
		s.Warn = func(format string, args ...any) { told <- fmt.Sprintf(format, args...) }
	})
	r.node.hooks.notice(Notice{Node: 4, Role: cluster.Proposer,
		Event: paxos.Event{Kind: paxos.EventLetGo}})
	r.node.hooks.notice(Notice{Node: 7, Role: cluster.Learner,
		Event: paxos.Event{Kind: paxos.EventOutdated}})
	r.Stop()
	if err := r.Run(); err != nil {
		t.Fatal(err)
	}
	select {
	case text := <-told:
		if !strings.HasPrefix(text, "learner 7: delivery has stopped") {
			t.Errorf("it warns: %s", text)
		}
	case <-time.After(5 * time.Minute):
		t.Error("it does not warn")
	}
}

func TestPlainLogNamesCauses(t *testing.T) {
	for want, e := range map[string]paxos.Event{
		"node 4 hands over to node 2, since": {Kind: paxos.EventGivesWay, Node: 2},
		"the same --transport":               {Kind: paxos.EventPeerLost, Node: 2, Count: 1},
		"cut off":                            {Kind: paxos.EventPeerLost, Node: 2},
	} {
		var line string
		r := newRig(t, rigFile(t), "m", func(s *Spec) {
			s.Warn = func(format string, args ...any) { line = fmt.Sprintf(format, args...) }
		})
		r.tellChange(&Notice{Node: 4, Event: e}, &toldChanges{})
		if !strings.Contains(line, want) {
			t.Errorf("%v: it warns %q, want %q", e.Kind, line, want)
		}
	}
}

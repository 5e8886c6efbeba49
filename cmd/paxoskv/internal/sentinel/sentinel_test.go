package sentinel

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// fake is the Sentinel of node 1, with a quorum and without a replica. It knows nodes 2 and 3.
type fake struct {
	*Sentinel
	t      *testing.T
	lost   error
	events []string
}

func idle(t *testing.T) *fake {
	s := &fake{t: t}
	s.Sentinel = New(t.Context(), Config{Node: 1, Name: "mymaster", Address: "a:1",
		ReadOnlyAddress: "a:21", Lost: func() error { return s.lost },
		Quorum: func() int { return 2 }, Timeout: func(time.Duration) time.Duration { return 1e12 },
		Publish: func(dedicated bool, channel, message string) {
			if dedicated && channel == SwitchChannel {
				s.events = append(s.events, message)
			}
		},
		Deposed: func() { s.events = append(s.events, "deposed") }})
	for _, hello := range []string{"2 b:2 ", `ports 2 id2 "b:12" "b:22"`, "3 c:3 ?",
		"4 " + strings.Repeat("x", maxHello)} {
		s.Hear(hello)
	}
	return s
}

// replyWords collects the words and fields of a reply.
type replyWords []string

func (w *replyWords) Simple(text string)     { w.Fields(strings.Fields(text)...) }
func (w *replyWords) Array(int)              {}
func (w *replyWords) Fields(pairs ...string) { *w = append(*w, pairs...) }

func (s *fake) reply(write func(View), dedicated bool) []string {
	var out replyWords
	write(View{Sentinel: s.Sentinel, Out: &out, Dedicated: dedicated})
	return out
}

// expect checks the address and flags of each server in a reply.
func (s *fake) expect(write func(View), dedicated bool, want ...string) {
	s.t.Helper()
	words, got := s.reply(write, dedicated), []string(nil)
	for i, w := range words {
		if w == "ip" {
			got = append(got, fmt.Sprintf("%s:%s %s", words[i+1], words[i+3], words[i+7]))
		}
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("got %q, want %q", got, want)
	}
}

// Each port lists what answers in that role, and says what is down.
func TestLists(t *testing.T) {
	s := idle(t)
	s.Claimed(store.Primary{Epoch: 1, Node: 3, Address: "c:3"}, 0)
	s.expect(View.DescribeSentinels, false, "b:2 sentinel", "c:3 sentinel")
	s.expect(View.DescribeSentinels, true, "b:12 sentinel")
	for node := uint16(3); node > 1; node-- {
		if got := s.reply(View.CheckQuorum, true); got[1] != fmt.Sprint(node) {
			t.Errorf("with %d Sentinels: %s", node, got)
		}
		s.setHealth(node, down)
	}
	s.expect(View.DescribePrimary, false, "c:3 master") // the log says whether the master is down
	s.expect(View.DescribeReplicas, false, "b:22 s_down,slave", "a:21 slave")
	s.Claimed(store.Primary{Epoch: 2, Node: 1, Address: "a:1"}, 0)
	s.expect(View.DescribeReplicas, true, "b:22 s_down,slave")
}

// Only changes of the master are published. A replica without a quorum follows the heartbeats.
func TestSwitch(t *testing.T) {
	s := idle(t)
	s.lost = io.EOF
	s.Claimed(store.Primary{Epoch: 1, Node: 2, Address: "b:2"}, 0) // from the old log
	s.Claimed(store.Primary{Epoch: 2, Node: 3, Address: "c:3"}, 0)
	s.lost = nil
	s.ChoosePrimary()
	s.Claimed(store.Primary{Epoch: 2, Node: 3, Address: "c:3", Ends: time.Hour}, store.Grace)
	s.Claimed(store.Primary{Epoch: 3, Node: 1, Address: "a:1"}, 0)
	s.lost = io.EOF
	s.setHealth(2, up)
	s.expect(View.DescribePrimary, false, "a:1 s_down,master")
	s.setHealth(3, isPrimary)
	s.expect(View.DescribePrimary, false, "c:3 master")
	if got := fmt.Sprint(s.events); got != "[mymaster c 3 a 1 mymaster a 1 c 3 deposed]" {
		t.Error(got)
	}
}

// Until the cluster can agree, a replica names itself, or one that has a quorum.
func TestBelowLevel(t *testing.T) {
	s := idle(t)
	s.Hear("3 c:1")
	s.settle()
	s.setHealth(2, down)
	s.setHealth(3, up)
	s.expect(View.DescribePrimary, false, "a:1 master")
	s.lost = io.EOF
	s.ChoosePrimary()
	s.expect(View.DescribePrimary, false, "c:1 master")
}

// A replica claims only for a reason, so an idle cluster writes nothing.
func TestReasonsToClaim(t *testing.T) {
	s := idle(t)
	s.setHealth(2, isPrimary)
	s.setHealth(3, down)
	s.lost = io.EOF
	if s.wantsClaim(store.Primary{}) {
		t.Error("it claims without a quorum")
	}
	s.lost = nil
	for p, want := range map[store.Primary]bool{
		{}:                                  true,
		{Epoch: 1, Node: 1, Address: "a:1"}: false,
		{Epoch: 1, Node: 1, Address: "a:1", Ends: 1}: true,
		{Epoch: 1, Node: 1, Address: "moved:1"}:      true,
		{Epoch: 1, Node: 2}:                          false,
		{Epoch: 1, Node: 2, Ends: 1}:                 false,
		{Epoch: 1, Node: 3}:                          true,
		{Epoch: 1, Node: 4}:                          true,
	} {
		if s.wantsClaim(p) != want {
			t.Errorf("with %+v it claims: %v", p, !want)
		}
	}
}

func TestAlone(t *testing.T) {
	s := idle(t)
	s.Alone = true
	s.Run()
	s.Claimed(store.Primary{Epoch: 1, Node: 2, Address: "b:2"}, 0)
	s.expect(View.DescribePrimary, false, "a:1 master")
}

// A replica that refuses further clients refuses its peers too, and is still up.
func TestFullPeerIsUp(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = bufio.NewReader(c).ReadString('\n')
			fmt.Fprint(c, "-ERR max number of clients reached\r\n")
			c.Close()
		}
	}()
	s := idle(t)
	s.Hear(fmt.Sprintf("2 %v ", l.Addr()))
	if got := s.readHeartbeats(2); got != up {
		t.Errorf("it is %q", got)
	}
}

// A master that is cut off from its successor alone learns of it from the log.
func TestSuccessorBehindACutLink(t *testing.T) {
	s := idle(t)
	s.Claimed(store.Primary{Epoch: 1, Node: 1, Address: "a:1"}, 0)
	s.lost = io.EOF
	s.setHealth(2, down)
	s.setHealth(3, up)
	s.Claimed(store.Primary{Epoch: 2, Node: 2, Address: "b:2"}, 0)
	s.expect(View.DescribePrimary, false, "b:2 s_down,master")
	if got := fmt.Sprint(s.events); got != "[mymaster a 1 b 2 deposed]" {
		t.Error(got)
	}
}

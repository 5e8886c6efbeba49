package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

// level is that of this version.
var level = paxos.Level{Library: paxos.LibraryLevel, Application: store.Level}

// nextVersion is how the next version differs from this one: its store and its library are a level
// higher, and its learners send messages of a kind that is unknown here, in front of others. The
// rest is in testdata/next_store.go.
var nextVersion = []struct{ path, was, is string }{
	{"cmd/paxoskv/internal/feature/feature.go", fmt.Sprint("const Highest = ", store.Level),
		fmt.Sprint("const Highest = ", store.Level+1)},
	{"paxos/internal/core/wire/level.go", fmt.Sprint("const LibraryLevel = ", paxos.LibraryLevel),
		fmt.Sprint("const LibraryLevel = ", paxos.LibraryLevel+1)},
	{"paxos/internal/core/wire/message.go", "\tNumKinds\n", "\tKindNext\n\tNumKinds\n"},
	{"paxos/internal/core/register/register.go", "\tm := out.Send(wire.KindHi, to)\n",
		"\tout.Send(wire.KindNext, to)\n\tm := out.Send(wire.KindHi, to)\n"},
	{"paxos/node/message_table.go", "{wire.KindWord, a | p | l, a},\n",
		"{wire.KindWord, a | p | l, a},\n{wire.KindNext, l, a | p},\n"},
}

// buildNext builds the next version, and returns the path of the program.
func buildNext(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	root, err := filepath.Abs("../..")
	must(t, err)
	// The tables of commands are filled before: files are initialized in the order of their names.
	replace := map[string]string{
		filepath.Join(root, "cmd/paxoskv/internal/store/zz_next.go"): filepath.Join(root,
			"cmd/paxoskv/testdata/next_store.go"),
	}
	for _, e := range nextVersion {
		path := filepath.Join(root, e.path)
		text, err := os.ReadFile(path)
		if err != nil || strings.Count(string(text), e.was) != 1 {
			t.Fatalf("%s has not one %q (%v): nextVersion has to follow it", e.path, e.was, err)
		}
		replace[path] = writeFile(t, "next.go", strings.Replace(string(text), e.was, e.is, 1))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	must(t, err)
	program := filepath.Join(dir, "paxoskv")
	out, err := exec.Command("go", "build", "-buildvcs=false", "-overlay",
		writeFile(t, "overlay.json", string(overlay)), "-o", program, ".").CombinedOutput()
	if err != nil {
		t.Fatalf("the next version: %v\n%s", err, out)
	}
	return program
}

// writers append letters to one string without pause, each through a replica of its own. The length
// that a write returns is the place of its letter.
type writers struct {
	p    *processes
	done atomic.Bool
	wait sync.WaitGroup

	mu      sync.Mutex
	places  map[int]byte // of the writes that were answered
	each    [3]int       // how many of them were a replica's
	unknown int          // writes with an unknown outcome
}

func startWriters(p *processes) *writers {
	w := &writers{p: p, places: map[int]byte{}}
	for i := range p.replicas {
		w.wait.Go(func() {
			s, letter := p.client(i), "abc"[i]
			for n := 0; !w.done.Load(); n++ {
				if n%8 == 0 {
					w.write(i, s, shout, '!')
				} else {
					w.write(i, s, fmt.Sprintf("APPEND letters %c", letter), letter)
				}
			}
		})
	}
	return w
}

// shout appends "!" by the new command, and returns 0 where that is unknown.
const shout = `EVAL "local n=redis.pcall('SHOUT',KEYS[1]) return type(n)=='number' and n or 0" 1 letters`

func (w *writers) write(i int, s *session, line string, letter byte) {
	reply, err := s.do(line)
	if err == errRefused {
		time.Sleep(time.Millisecond) // its replica does not run, or has just started
		return
	}
	place := 0
	if err == nil {
		_, err = fmt.Sscanf(reply, ":%d", &place)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err != nil:
		w.unknown++
	case place == 0:
	case w.places[place] != 0:
		w.p.t.Errorf("%q was answered with place %d, which %q has", line, place, w.places[place])
	default:
		w.places[place] = letter
		w.each[i]++
	}
}

// more waits until the writers of some replicas have had more answers.
func (w *writers) more(replicas ...int) {
	w.p.t.Helper()
	count := func() [3]int {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.each
	}
	before := count()
	for _, i := range replicas {
		await(w.p.t, fmt.Sprint("writes are answered by replica ", i+1), func() bool {
			return count()[i] >= before[i]+200
		})
	}
}

// check ends the writers. Every answered write is in its place, and the level rose at one.
func (w *writers) check() (letters string) {
	w.done.Store(true)
	w.wait.Wait()
	letters, _ = w.p.client(0).do("GET letters")
	for place, letter := range w.places {
		if place > len(letters) || letters[place-1]|0x20 != letter|0x20 {
			w.p.t.Fatalf("%q was answered with place %d of %d, and is not there", letter, place,
				len(letters))
		}
	}
	if n := len(letters) - len(w.places); n < 0 || n > w.unknown {
		w.p.t.Errorf("%d writes were answered, perhaps %d more applied, and there are %d",
			len(w.places), w.unknown, len(letters))
	}
	if !regexp.MustCompile(`^[abc]+[ABC!]+$`).MatchString(letters) {
		w.p.t.Errorf("the level did not rise once for all: %s", letters)
	}
	return letters
}

// status returns what a replica tells on its control socket.
func (p *processes) status(i int) (s control.Status) {
	p.t.Helper()
	must(p.t, control.Ask(p.control(i), "status", &s))
	return s
}

// awaitLevel waits until all replicas apply the log by a level.
func (p *processes) awaitLevel(want paxos.Level) {
	p.t.Helper()
	for i := range p.replicas {
		await(p.t, fmt.Sprintf("replica %d is at level %v", i+1, want), func() bool {
			return p.status(i).Learners[0].Level == want
		})
	}
}

// Three replicas are upgraded one after the other while clients write. Nothing changes for clients
// before all have the next version. Then the level rises, at the same write on every replica. A
// replica that goes back to the old version serves nobody, and says what to do.
func TestLongUpgrade(t *testing.T) {
	tier.Long(t)
	next := buildNext(t)
	p := startProcesses(t)
	p.awaitLevel(level) // a new cluster begins at level 0
	w := startWriters(p)
	w.more(0, 1, 2)
	for i := range p.replicas {
		p.expectOld(i)
		p.stop(i)
		w.more((i+1)%3, (i+2)%3)
		p.programs[i] = next
		p.run(i)
		w.more(0, 1, 2)
	}
	p.awaitLevel(paxos.Level{Library: level.Library + 1, Application: level.Application + 1})
	w.more(0, 1, 2)
	letters := w.check()
	p.expect(letters, "after the upgrade")
	p.restart(0, 1, 2)
	p.expect(letters, "after a restart")

	p.stop(0)
	p.programs[0] = ""
	p.start(0)
	await(t, "the old version says what to do", func() bool {
		return strings.Contains(p.replicas[0].Said(), tooOld)
	})
	await(t, "the old version has no quorum", func() bool {
		quorum, known := p.status(0).Application["quorum"]
		return known && quorum == 0 && !strings.HasPrefix(ask(p.address(0), "PING"), "-LOADING")
	})
	reply := ask(p.address(0), "SET a 1")
	if !strings.HasPrefix(reply, "-CLUSTERDOWN ") || !strings.Contains(reply, tooOld) {
		t.Errorf("the old version answers %s", reply)
	}
	await(t, "the old version's acceptor hears the leader", func() bool {
		return !strings.Contains(fmt.Sprint(p.status(0).Unready), "acceptor 1")
	})
	unready := fmt.Sprint(ask(p.address(0), "PING"), p.status(0).Unready)
	if !strings.HasPrefix(unready, "-CLUSTERDOWN ") || !strings.Contains(unready, "[learner 1: ") {
		t.Errorf("the old version answers PING, or is ready: %s", unready)
	}
	reply = ask(p.address(1), "SHOUT letters")
	if reply != fmt.Sprint(":", len(letters)+1) {
		t.Errorf("beside the old version another replica answers %q", reply)
	}
	p.expectIdle(0)
}

const tooOld = "this program is too old for that: install the release of the other nodes"

// expectIdle checks that a replica does not retry in a busy loop. Each retry allocates.
func (p *processes) expectIdle(i int) {
	p.t.Helper()
	begun, before := time.Now(), p.status(i).HeapAllocs
	time.Sleep(time.Second)
	rate := float64(p.status(i).HeapAllocs-before) / time.Since(begun).Seconds()
	if rate > 1e5 {
		p.t.Errorf("a replica that cannot serve anybody allocates %.0f objects a second", rate)
	}
}

// expectOld checks that clients see no change while only some replicas are upgraded.
func (p *processes) expectOld(upgraded int) {
	p.t.Helper()
	for i := range p.replicas {
		s, reply := p.status(i), ask(p.address(i), "SHOUT x")
		at, heard := s.Learners[0].Level, s.Dropped["kind"] > 0
		if at != level || !strings.HasPrefix(reply, "-ERR unknown command") {
			p.t.Errorf("with %d replicas upgraded, replica %d is at level %v, and answers %s",
				upgraded, i+1, at, reply)
		}
		if heard != (upgraded > 0 && i >= upgraded) {
			p.t.Errorf("with %d replicas upgraded, replica %d has got unknown messages: %v",
				upgraded, i+1, heard)
		}
	}
}

// expect checks that all replicas have the letters.
func (p *processes) expect(letters, when string) {
	p.t.Helper()
	for i := range p.replicas {
		if got, err := p.client(i).do("GET letters"); got != letters {
			p.t.Errorf("%s replicas 1 and %d differ (%v):\n%s\n%s", when, i+1, err, letters, got)
		}
	}
}

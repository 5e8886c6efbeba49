//go:build system || long

package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"net"

	"wirepaxos/internal/stalltest"
	"wirepaxos/tools/vmlab/internal/script"
)

// The archive has its parts in their places. `make zerocopy` lets a kernel unpack one.
func TestArchive(t *testing.T) {
	var b bytes.Buffer
	a := &archive{out: &b}
	a.folder("bin")
	a.file("bin/a", 0o755, []byte("12345"))
	a.file("empty", 0o644, nil)
	if err := a.close(); err != nil {
		t.Fatal(err)
	}
	if b.Len()%4 != 0 || !strings.HasPrefix(b.String(), "070701") ||
		strings.Count(b.String(), "TRAILER!!!") != 1 {
		t.Fatalf("%q", b.String())
	}
}

// The switch sends a frame to the port with its address, or to all others if there is none. It
// drops and counts what a port does not take.
func TestWire(t *testing.T) {
	folder := t.TempDir()
	w, err := newWire(folder, []machineNIC{{"1", "02:00:00:00:00:01", plugWire, ""},
		{"2", "02:00:00:00:00:02", plugWire, ""},
		{"3", "02:00:00:00:00:03", plugWire, ""}})
	if err != nil {
		t.Fatal(err)
	}
	defer w.close()
	ends := make([]*net.UnixConn, 3)
	for i := range ends {
		name := &net.UnixAddr{Name: filepath.Join(folder, fmt.Sprintf("nic-%d", i+1)),
			Net: "unixgram"}
		ends[i], err = net.ListenUnixgram("unixgram", name)
		if err != nil {
			t.Fatal(err)
		}
		defer ends[i].Close()
	}
	send := func(from, to byte, text string) {
		t.Helper()
		frame := append([]byte{2, 0, 0, 0, 0, to, 2, 0, 0, 0, 0, from, 0x88, 0xb5}, text...)
		if _, err := ends[from-1].WriteToUnix(frame,
			&net.UnixAddr{Name: filepath.Join(folder, fmt.Sprintf("wire-%d", from)),
				Net: "unixgram"}); err != nil {
			t.Fatal(err)
		}
	}
	hears := func(who int, text string) {
		t.Helper()
		buffer := make([]byte, wireFrame)
		_ = ends[who-1].SetReadDeadline(time.Now().Add(5 * time.Minute))
		n, err := ends[who-1].Read(buffer)
		if err != nil || !strings.HasSuffix(string(buffer[:n]), text) {
			t.Fatalf("%d hears %q, %v; want %q", who, buffer[:n], err, text)
		}
	}
	send(1, 2, "to two")
	send(1, 9, "to all")
	hears(2, "to two")
	hears(2, "to all")
	hears(3, "to all")
	for i := range uint64(wireQueue + 200) { // three does not read
		send(2, 3, fmt.Sprint(i))
	}
	if in, _ := w.carried(); in > wireQueue+202 {
		t.Errorf("%d frames came in", in)
	}
	stalltest.Await(t, "all frames have come in, and some were dropped", func() bool {
		in, dropped := w.carried()
		return in == wireQueue+202 && dropped > 0
	}, func() string {
		in, dropped := w.carried()
		return fmt.Sprintf("%d came in, %d were dropped", in, dropped)
	})
	send(1, 2, "still there")
	hears(2, "still there")
}

func TestEventsCrossTheConsole(t *testing.T) {
	e := script.Event{Event: script.End, Step: "x", Text: "a \"b\"\nc", TookS: 1.5,
		Shown: "{}\n", Status: -1}
	line := "[ 1.0] kernel words" + strings.TrimSuffix(e.Line(), "\n")
	if strings.Contains(line, "\n") {
		t.Fatalf("%q is more than a line", line)
	}
	if got, ok := script.Parse(line); !ok || got != e {
		t.Errorf("%+v, %v", got, ok)
	}
	if _, ok := script.Parse("vmlab {}"); ok {
		t.Error("a line without the mark is no event")
	}
}

// talk makes a report read the console of a guest whose steps end as given.
func talk(steps []script.Step,
	outcome func(name string) (lines []string, end script.Event)) (*report, string) {
	var told strings.Builder
	r := newReport(func(format string, args ...any) { fmt.Fprintf(&told, format+"\n", args...) },
		steps, false)
	r.heard(script.Event{Event: script.Up, Text: "7.3"})
	for _, s := range steps {
		r.heard(script.Event{Event: script.Begin, Step: s.Name})
		lines, end := outcome(s.Name)
		for _, line := range lines {
			r.output(line)
		}
		end.Event, end.Step = script.End, s.Name
		r.heard(end)
	}
	r.heard(script.Event{Event: script.Down})
	if err := r.close(nil, 1); err != nil {
		fmt.Fprintf(&told, "error: %v\n", err)
	}
	return r, told.String()
}

func TestReport(t *testing.T) {
	good := func(name string) ([]string, script.Event) {
		switch {
		case name == "rate":
			return []string{"figure frames/s copy 100", "figure frames/s zerocopy 500",
				"figure frames/s copy 300", "figure frames/s zerocopy 900"}, script.Event{}
		case strings.HasPrefix(name, "cluster"):
			return nil, script.Event{Shown: `{"mode":"` + modeOf(name) +
				`","values_per_s":1234,"latency_us":{"p50":55,"p99":77},"problems":[]}`}
		}
		return []string{"PASS"}, script.Event{}
	}
	steps := allSteps()
	_, told := talk(steps, good)
	for _, want := range []string{"200 (100 to 300) ", "700 (500 to 900), 3.5 times",
		"commit µs, 1 outstanding ", "55 (55 to 55), 99 %: 77, 1234/s", "0 failed"} {
		if !strings.Contains(told, want) {
			t.Errorf("it does not say %q:\n%s", want, told)
		}
	}
	if strings.Contains(told, "error") || strings.Contains(told, "FAIL") {
		t.Errorf("all is well:\n%s", told)
	}
	for _, bad := range []struct {
		step  string
		lines []string
		end   script.Event
		says  string
	}{
		{"echo", []string{"frame 7 is missing"}, script.Event{Text: "exit status 1", Status: 1},
			"frame 7 is missing"},
		{"echo", []string{"testing: warning: no tests to run", "PASS"}, script.Event{}, "no tests"},
		{"echo", []string{"--- SKIP: TestEcho (0.00s)"}, script.Event{}, "FAIL  echo: 20,000"},
		{"cluster-zerocopy-1-a", nil, script.Event{Shown: `{"mode":"copy"}`},
			`mode "copy", not "zerocopy"`},
		{"cluster-zerocopy-1-a", nil,
			script.Event{Shown: `{"mode":"zerocopy","problems":["a value was lost"]}`},
			"a value was lost"},
		{"cluster-zerocopy-1-a", nil, script.Event{Shown: `{`}, "its result"},
	} {
		r, told := talk(steps, func(name string) ([]string, script.Event) {
			if name == bad.step {
				return bad.lines, bad.end
			}
			return good(name)
		})
		if !strings.Contains(told, bad.says) || !strings.Contains(told, "error: failed") ||
			!slices.Equal(r.failed, []string{bad.step}) {
			t.Errorf("%+v: failed %v:\n%s", bad, r.failed, told)
		}
	}
	r := newReport(func(string, ...any) {}, steps, false)
	if err := r.close(nil, 1); !errors.Is(err, errFailed) {
		t.Errorf("a guest that did no step: %v", err)
	}
}

func TestFlagsAreChecked(t *testing.T) {
	for _, o := range []options{{accel: "xen", steps: "."}, {accel: "tcg", steps: "("},
		{accel: "tcg", steps: "nothing"}, {accel: "tcg", shape: "server"},
		{accel: "tcg", kernel: "4.19", shape: "small"}, {accel: "tcg", kernel: "all", shape: "x"}} {
		if err := check(t.Context(), &o, &bytes.Buffer{}); err == nil ||
			errors.Is(err, errMissing) || errors.Is(err, errFailed) {
			t.Errorf("%+v: %v", o, err)
		}
	}
	o := options{accel: "auto", steps: "^(echo|rate)$"}
	if steps, err := o.chosen(); err != nil || len(steps) != 2 {
		t.Errorf("%v, %v", steps, err)
	}
}

// Without apt, vmlab says that it needs Debian packages.
func TestNoAptIsASkip(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	t.Setenv("WIREPAXOS_CACHE", t.TempDir())
	var told bytes.Buffer
	if err := check(t.Context(), &options{accel: "tcg", steps: ".", suite: "x",
		timeout: time.Minute, fetch: time.Minute}, &told); !errors.Is(err, errMissing) {
		t.Errorf("%v\n%s", err, told.String())
	}
	if left, _ := filepath.Glob(filepath.Join(os.Getenv("WIREPAXOS_CACHE"),
		"vmlab-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// Only the kernel without busy polling leaves a step out.
func TestStepsOfStockKernels(t *testing.T) {
	labs, err := (&options{kernel: "all", shape: "small"}).stockLabs()
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range labs {
		left := len(stockSteps()) - len(l.able(stockSteps()))
		if want := map[string]int{"bullseye": 1}[l.suite]; left != want {
			t.Errorf("%s leaves %d steps out, want %d", l.suite, left, want)
		}
	}
}

package node

import (
	"context"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/gopacket/gopacket/pcapgo"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/capture"
	"wirepaxos/internal/stalltest"
	"wirepaxos/paxos/control"
)

// everything keeps whole frames.
var everything = capture.Options{Snap: capture.MaxSnap, Every: 1}

// captured is a running process that answers at a control socket. It sends frames to those that it
// registers with, again and again.
func captured(t *testing.T) (r *rig, socket string) {
	t.Helper()
	r = newRig(t, rigFile(t), "m", nil)
	ended := make(chan error, 1)
	go func() { ended <- r.Run() }()
	socket = filepath.Join(t.TempDir(), "s")
	c, err := control.Listen(socket, map[string]control.Answer{
		"capture": AnswerCapture([]*Process{r.Process})})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		r.Stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return r, socket
}

// isTapped reports whether the transport polls any port through a tap.
func (r *rig) isTapped() (tapped bool) {
	r.Inspect(func() {
		ports := reflect.ValueOf(r.node.net).Elem().FieldByName("ports")
		for i := range ports.Len() {
			port := ports.Index(i).Elem().FieldByName("device").Elem()
			tapped = tapped || port.Type() == reflect.TypeFor[*capture.Tap]()
		}
	})
	return tapped
}

// untapped waits until the process uses its own ports again.
func (r *rig) untapped() {
	r.t.Helper()
	stalltest.Await(r.t, "no port is tapped", func() bool { return !r.isTapped() })
}

// A capture has the frames of all ports, and ends early if its client cancels.
func TestCapture(t *testing.T) {
	r, socket := captured(t)
	for _, early := range []bool{false, true} {
		// On a busy machine the loop may not run at all during a short capture.
		for wait := 300 * time.Millisecond; r.capturePorts(socket, wait, early) < 2; wait *= 2 {
			if wait > time.Minute {
				t.Fatalf("fewer than two ports have frames in %v", wait)
			}
		}
	}
}

// capturePorts captures for a time, checks the file, and returns how many ports have frames in it.
// With early it asks for an hour, and stops waiting.
func (r *rig) capturePorts(socket string, wait time.Duration, early bool) int {
	t := r.t
	length := wait
	timeout := time.Hour
	if early {
		length, timeout = time.Hour, 2*wait
	}
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	file, began := filepath.Join(t.TempDir(), "f"), time.Now()
	total, err := control.Capture(ctx, socket, file, length, everything)
	if err != nil || total.Kept != total.Packets {
		t.Fatalf("for %v: %+v, %v", length, total, err)
	}
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	in, err := pcapgo.NewNgReader(f, pcapgo.DefaultNgReaderOptions)
	if err != nil {
		t.Fatal(err)
	}
	frames, ports := uint64(0), map[int]bool{}
	for {
		data, info, err := in.ReadPacketData()
		if err != nil {
			break
		}
		_, _, drop := r.node.parse(data)
		if drop != 0 || info.Timestamp.Sub(began).Abs() > time.Minute {
			t.Errorf("a frame of %v: %v", info.Timestamp, drop)
		}
		frames++
		ports[info.InterfaceIndex] = true
	}
	if frames != total.Kept || in.NInterfaces() != len(r.Process.ports) {
		t.Errorf("%d frames of %d, on ports %v of %d", frames, total.Kept, ports, in.NInterfaces())
	}
	r.untapped()
	return len(ports)
}

// Bad requests are one line that says what to do, and leave the ports alone.
func TestCaptureRefuses(t *testing.T) {
	r, socket := captured(t)
	refused := func(want, socket, file string, length time.Duration, o capture.Options) {
		t.Helper()
		if _, err := control.Capture(t.Context(), socket, file, length, o); err == nil ||
			!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%v, want %q", err, want)
		}
	}
	refused("is the process running?", socket+"x", os.DevNull, time.Second, everything)
	refused("--snap 0", socket, os.DevNull, time.Second, capture.Options{Every: 1})
	refused("--duration 0s", socket, os.DevNull, 0, everything)
	refused("with --out", socket, filepath.Join(t.TempDir(), "no", "f"), time.Second, everything)
	r.untapped()
	refused("no space left on device: the file has the packets until then", socket, "/dev/full",
		time.Second, everything)
	r.untapped()

	ctx, cancel := context.WithCancel(t.Context())
	first := make(chan error, 1)
	go func() {
		_, err := control.Capture(ctx, socket, os.DevNull, time.Hour, everything)
		first <- err
	}()
	stalltest.Await(t, "the first capture runs", r.isTapped)
	refused("another capture of this process runs", socket, os.DevNull, time.Second, everything)
	cancel()
	if err := <-first; err != nil {
		t.Error(err)
	}
	for _, request := range []string{"capture", "capture 1 2 3", "capture x 1"} {
		if err := control.Ask(socket, request, new(capture.Start)); err == nil {
			t.Errorf("%q was answered", request)
		}
	}
	none := AnswerCapture([]*Process{{ports: []dataplane.Port{}}})
	if _, err := none([]string{"1", "1"}); err == nil || !strings.Contains(err.Error(), "no port") {
		t.Errorf("a process without ports: %v", err)
	}
}

package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/bench/netlab"
	"wirepaxos/internal/tier"
	"wirepaxos/tools/dissector"
)

// Wireshark knows every frame of a demo, over every transport, and calls none malformed.
func TestLongCaptureOfADemo(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, c := range []struct{ flags, below string }{
		{"--transport afxdp --layout shared-nic", "frame"}, // queues of a NIC, and rings
		{"--transport udp", "udp"},
		{"--transport afxdp", "eth"},
		{"--transport mem", "frame"},
	} {
		t.Run(c.flags, func(t *testing.T) {
			if strings.Contains(c.flags, "afxdp") {
				netlab.Need(t)
			}
			file := captureDemo(t, strings.Fields(c.flags))
			packets := dissector.Read(t, file, "-c", "500")
			for i, p := range packets {
				contents := len(p.All("wirepaxos.kind")) + len(p.All("wirepaxos.packet.index"))
				if len(p.All(c.below)) == 0 || contents == 0 {
					t.Fatalf("packet %d without %s or without messages: %+v", i, c.below, p)
				}
				if wrong := dissector.Malformed(&p); len(wrong) > 0 {
					t.Fatalf("packet %d: %s", i, wrong)
				}
			}
			if len(packets) < 100 {
				t.Errorf("%d packets", len(packets))
			}
		})
	}
}

// captureDemo returns a capture of at least a hundred packets of a demo, which has ended then:
// beside its loops tshark would take minutes. The demo is slow, for tshark reads all packets.
func captureDemo(t *testing.T, flags []string) (file string) {
	t.Helper()
	demo := begin(t, append([]string{"demo", "--duration", "10m", "--nice", "0", "--rate", "1000",
		"--idle", "block", "--warmup", "0s"}, flags...)...)
	demo.shows("   1 s ")
	sockets, err := filepath.Glob(filepath.Join(demo.dir, "*", "p1.sock"))
	if err != nil || len(sockets) != 1 {
		t.Fatalf("sockets %v, %v", sockets, err)
	}
	file = filepath.Join(t.TempDir(), "f.pcapng")
	for length, kept := 100*time.Millisecond, 0; kept < 100; length *= 2 {
		status, _, stderr := runProgram(t, "capture", sockets[0], "--out", file, "--duration",
			length.String())
		_, counts, _ := strings.Cut(stderr, file+": ")
		if _, err := fmt.Sscan(counts, &kept); status != 0 || err != nil {
			t.Fatalf("status %d: %s", status, stderr)
		}
	}
	demo.signal(syscall.SIGINT)
	demo.status()
	demo.leavesNothing()
	return file
}

// A socket that is gone, and flags out of range, are one line.
func TestCaptureOfNobody(t *testing.T) {
	tier.System(t)
	t.Parallel()
	file := filepath.Join(t.TempDir(), "f")
	for want, args := range map[string][]string{
		"is the process running?": {"/nowhere/s"},
		"--snap -1":               {"/nowhere/s", "--snap", "-1"},
	} {
		args = append([]string{"capture", "--out", file}, args...)
		status, stdout, stderr := runProgram(t, args...)
		if status != 2 || stdout != "" || !strings.Contains(stderr, want) ||
			strings.Count(stderr, "\n") != 1 {
			t.Errorf("%v: status %d, %q, %q", args, status, stdout, stderr)
		}
	}
}

// Package dissector serves only this project's tests: it decodes captures with tshark and
// wirepaxos.lua, to compare what Wireshark shows with what was sent.
package dissector

import (
	"bytes"
	_ "embed"
	"encoding/xml"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/gopacket/gopacket"
	"github.com/gopacket/gopacket/pcapgo"

	"wirepaxos/dataplane/capture"
	"wirepaxos/internal/debian"
)

// Script is wirepaxos.lua.
//
//go:embed wirepaxos.lua
var Script string

// Field is what tshark shows of a packet, of a protocol or of a field, with the fields in it.
type Field struct {
	Name   string  `xml:"name,attr"`
	Show   string  `xml:"show,attr"`
	Protos []Field `xml:"proto"`
	Fields []Field `xml:"field"`
}

// All returns the fields of a name below f, in their order.
func (f *Field) All(name string) (found []*Field) {
	for _, below := range [][]Field{f.Protos, f.Fields} {
		for i := range below {
			if below[i].Name == name {
				found = append(found, &below[i])
			}
			found = append(found, below[i].All(name)...)
		}
	}
	return found
}

// Record writes frames to a capture. It keeps at most so many bytes of each, by the snaps in turn.
func Record(t testing.TB, frames [][]byte, snaps ...int) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "f.pcapng")
	f, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	w, err := pcapgo.NewNgWriter(f, capture.LinkTypeOwn)
	for i, frame := range frames {
		kept := frame[:min(len(frame), snaps[i%len(snaps)])]
		err = errors.Join(err, w.WritePacket(gopacket.CaptureInfo{CaptureLength: len(kept),
			Length: len(frame)}, kept))
	}
	if err = errors.Join(err, w.Flush()); err != nil {
		t.Fatal(err)
	}
	return file
}

// Read returns the packets of a capture. It skips the test if tshark is unavailable, and fails it
// if the script fails. More arguments go to tshark.
func Read(t testing.TB, file string, more ...string) (packets []Field) {
	t.Helper()
	script := filepath.Join(t.TempDir(), "wirepaxos.lua")
	if err := os.WriteFile(script, []byte(Script), 0o644); err != nil {
		t.Fatal(err)
	}
	cmd := Tshark(t, append([]string{"-X", "lua_script:" + script, "-r", file, "-T", "pdml",
		"-o", "udp.try_heuristic_first:TRUE"}, more...)...)
	var said bytes.Buffer
	cmd.Stderr = &said
	text, err := cmd.Output()
	if errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.ENOSPC) {
		t.Skipf("tshark from a cache needs a user namespace under root: %v", err)
	}
	if err != nil || strings.Contains(said.String(), "Lua") {
		t.Fatalf("tshark: %v\n%s", err, said.String())
	}
	if _, fault, found := strings.Cut(string(text), "Lua Error"); found {
		t.Fatalf("the script fails%s", fault[:min(len(fault), 300)])
	}
	var all struct {
		Packets []Field `xml:"packet"`
	}
	if err := xml.Unmarshal(text, &all); err != nil {
		t.Fatal(err)
	}
	return all.Packets
}

// Tshark returns a command that runs the machine's tshark, or that of Debian's package.
func Tshark(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	if path, err := exec.LookPath("tshark"); err == nil {
		return exec.CommandContext(t.Context(), path, args...)
	}
	tree, err := debian.Program(t.Context(), "tshark", t.Logf)
	if errors.Is(err, debian.ErrMissing) {
		t.Skipf("needs tshark: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	cmd := tree.Command(t.Context(), "tshark", args...)
	cmd.Env = append(cmd.Env, "WIRESHARK_DATA_DIR="+tree.Path("usr/share/wireshark"))
	if os.Getuid() == 0 {
		// As root, tshark ignores the path to its data. A user namespace maps root to UID 1000.
		one := func(id int) []syscall.SysProcIDMap {
			return []syscall.SysProcIDMap{{ContainerID: 1000, HostID: id, Size: 1}}
		}
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER,
			UidMappings: one(os.Getuid()), GidMappings: one(os.Getgid())}
	}
	return cmd
}

// Malformed returns what is wrong with a packet: errors of the script, and malformed parts.
func Malformed(packet *Field) (wrong []string) {
	for _, name := range []string{"_ws.malformed", "_ws.lua.error", "wirepaxos.malformed"} {
		for _, f := range packet.All(name) {
			wrong = append(wrong, name+" "+f.Show)
		}
	}
	return wrong
}

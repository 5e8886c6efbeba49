package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/bench/rig"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// withNetRaw makes the program of a user start with CAP_NET_RAW alone.
func (p *program) withNetRaw() *program {
	p.Cmd.SysProcAttr.AmbientCaps = []uintptr{unix.CAP_NET_RAW}
	return p
}

// openTo gives a directory with all that is in it to nobody.
func openTo(t *testing.T, dir string) {
	t.Helper()
	err := filepath.Walk(dir, func(path string, _ os.FileInfo, err error) error {
		if err == nil {
			err = os.Chown(path, nobody, nobody)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// After `nic attach --user` a role of that user needs CAP_NET_RAW only, and `doctor` knows it.
// Before, both say what to do.
func TestLongRoleWithOneCapability(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP})
	openTo(t, b.Dir)
	const id = 1
	k, h := b.nodes[id], b.host(id)
	attach := fmt.Sprintf("wirepaxos nic attach %s --user nobody", h.Interface)
	page := func() (p doctorPage) {
		t.Helper()
		d := asNobody(t, "doctor", "--interface", h.Interface, "--nice", "0", "--json").
			withNetRaw()
		d.startIn(b.Lab, k.Host)
		d.status()
		if err := json.Unmarshal([]byte(d.Stdout.String()), &p); err != nil {
			t.Fatalf("%v: %s", err, d.Stderr.String())
		}
		return p
	}
	before := page()
	for _, what := range []string{"CAP_NET_ADMIN", "CAP_BPF"} {
		if grade, _, mend := before.find(what); grade != "red" || !strings.Contains(mend, attach) {
			t.Errorf("%s is %q, fixed by %q", what, grade, mend)
		}
	}
	// A test that runs under nice may not lower it.
	role := asNobody(t, append(slices.Clone(k.Args), "--nice", "19")...).withNetRaw()
	role.startIn(b.Lab, k.Host)
	role.refuses("privileges are missing", "wirepaxos nic attach", "--user")

	b.nic(k.Host, strings.Fields(attach)[2:]...)
	t.Cleanup(func() { b.nic(k.Host, "detach", h.Interface) })
	for _, l := range page().Lines {
		if l.Grade == "red" {
			t.Errorf("%+v", l)
		}
	}
	role = asNobody(t, k.Args...).withNetRaw()
	role.startIn(b.Lab, k.Host)
	eventually(t, "the role answers",
		func() bool { return control.Ask(k.Socket, "status", &control.Status{}) == nil },
		role.Stderr.String)
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", role.Cmd.Process.Pid))
	if err != nil || !strings.Contains(string(status), "CapEff:\t0000000000002000\n") ||
		!strings.Contains(string(status), "Uid:\t65534\t") {
		t.Errorf("%v: %s", err, status)
	}
	for _, q := range b.Processes {
		if q != k && q.Nodes[0] != 2 { // acceptors 1 and 3 are the quorum
			b.start(q.Nodes[0])
		}
	}
	b.goesOn("the start")
	role.signal(syscall.SIGTERM)
	if role.status() != 0 {
		t.Error(role.Stderr.String())
	}
}

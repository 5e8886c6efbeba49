//go:build linux && amd64 && gc && !go1.28

package timeslice

import (
	"debug/dwarf"
	"debug/elf"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"wirepaxos/internal/tier"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestCheckRefusesWrongOffsets(t *testing.T) {
	must(t, Check())
	for _, o := range [][3]uintptr{
		{gM - 8, mP, pSchedtick}, {gM + 8, mP, pSchedtick}, {gM, mProcid, pSchedtick},
		{gM, mCurg, pSchedtick}, {gM, mP + 8, pSchedtick}, {gM, mP, 0}, {gM, mP, pM},
	} {
		if check(o[0], o[1], o[2]) == nil {
			t.Errorf("it takes %#x", o)
		}
	}
}

func TestOffsetsMatchDebugInformation(t *testing.T) {
	tier.System(t)
	program := filepath.Join(t.TempDir(), "empty")
	must(t, os.WriteFile(program+".go", []byte("package main\nfunc main() {}\n"), 0o644))
	must(t, exec.Command("go", "build", "-gcflags=runtime=-dwarf=true", "-ldflags=-w=0",
		"-o", program, program+".go").Run())
	f, err := elf.Open(program)
	must(t, err)
	defer f.Close()
	data, err := f.DWARF()
	must(t, err)
	offsets, parent := map[string]any{}, ""
	for r := data.Reader(); ; {
		e, err := r.Next()
		must(t, err)
		if e == nil {
			break
		}
		name, _ := e.Val(dwarf.AttrName).(string)
		if e.Tag == dwarf.TagMember {
			offsets[parent+"."+name] = e.Val(dwarf.AttrDataMemberLoc)
		} else {
			parent = name
		}
	}
	for field, ours := range map[string]int64{"g.m": gM, "m.p": mP, "p.schedtick": pSchedtick,
		"m.procid": mProcid, "m.curg": mCurg, "p.m": pM} {
		if got := offsets["runtime."+field]; got != ours {
			t.Errorf("%s is at %#x, not at %#x", field, got, ours)
		}
	}
}

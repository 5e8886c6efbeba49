//go:build system || long

package hosts

import (
	"bytes"
	"debug/elf"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// scriptOf returns a program that is a shell script.
func scriptOf(t *testing.T, text string) *program {
	machine, err := exec.Command("uname", "-m").Output()
	if err != nil {
		t.Fatal(err)
	}
	data := []byte("#!/bin/sh\n" + text)
	return &program{packed: pack(data), size: len(data), archs: strings.Fields(string(machine))}
}

// runScript runs the script as an ordinary user would, with stand-ins for some programs. It checks
// that no file stays, and returns the output.
func runScript(t *testing.T, p *program, input []byte, standIns map[string]string) string {
	bin, dir := t.TempDir(), t.TempDir()
	all := map[string]string{"id": "echo 1000", "sudo": `shift; exec "$@"`}
	for _, programs := range []map[string]string{all, standIns} {
		for name, text := range programs {
			err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+text), 0o700)
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	c := exec.Command("sh", "-c", p.command())
	c.Env = []string{"TMPDIR=" + dir, "HOME=" + dir, "PATH=" + bin + ":" + os.Getenv("PATH")}
	c.Stdin = bytes.NewReader(input)
	out, _ := c.CombinedOutput() // the caller reads how it ended
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("the files %v stay after %s", left, out)
	}
	return string(out)
}

func TestScriptRunsTheProgramOrSaysWhyNot(t *testing.T) {
	if strings.ContainsAny(script, "'!") {
		t.Error("a login shell would change the script")
	}
	p := scriptOf(t, `echo "ran $0 $2"`)
	foreign, dynamic := *p, scriptOf(t, "echo no libc >&2; exit 127")
	foreign.archs = []string{"vax"}
	dynamic.isDynamic = true
	for _, c := range []struct {
		p        *program
		cut      int
		standIns map[string]string
		want     string
	}{
		{p, 0, nil, `{"kind":"copied"}` + "\nran "},
		{p, 9, nil, "could not be copied"},
		{&foreign, 0, nil, "the program is for Linux vax"},
		{dynamic, 0, nil, "no libc\nthe program does not start there: it is linked dynamically"},
		{p, 0, map[string]string{"sudo": `cat >/dev/null; shift; exec "$@"`}, AgentCommand},
		{p, 0, map[string]string{"timeout": "exit 124"}, "the upload has stalled"},
		{p, 0, map[string]string{"df": "echo tmpfs 9 9 0"}, "KiB free"},
		{p, 0, map[string]string{
			"df": `case $2 in $TMPDIR/*) echo tmpfs 9 9 0;; *) echo disk 0 0 99999;; esac`},
			"ran /var/tmp/"},
	} {
		out := runScript(t, c.p, c.p.packed[:len(c.p.packed)-c.cut], c.standIns)
		if !strings.Contains(out, c.want) {
			t.Errorf("want %q, got %s", c.want, out)
		}
	}
}

func TestUploadIsSmall(t *testing.T) {
	const path = "/bin/sh"
	f, err := elf.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	p, err := readProgram(path)
	if err != nil {
		t.Fatal(err)
	}
	info, _ := os.Stat(path)
	if p.isDynamic != (f.Section(".interp") != nil) || len(p.packed) >= p.size ||
		int64(p.size) >= info.Size() {
		t.Errorf("%d bytes became %d and %d; dynamic: %v", info.Size(), p.size, len(p.packed),
			p.isDynamic)
	}
}

func TestSlowUploadShowsProgressAndFailures(t *testing.T) {
	m := fourHosts(t)
	var said strings.Builder
	m.Output, m.Progress = &said, &said
	m.hosts[3].loginError.Store(new("no route"))
	for range 4 {
		m.notify(m.hosts[0], message{Kind: kindCopied})
	}
	p := &program{packed: make([]byte, 1e6)}
	m.reportCopy(p)
	m.reportCopy(p)
	const line = "  0.5 MB of 3.0 MB are copied\n"
	if said.String() != "  d: no route\n"+line+line {
		t.Errorf("got\n%s", &said)
	}
}

// Only the leader of a new session has no terminal on which a jump host could ask.
func TestSSHHasNoTerminalAndIsQuoted(t *testing.T) {
	const ssh = `read -r _ _ _ _ _ session _ </proc/$$/stat
		[ $session = $$ ] && echo "gate: Permission denied." >&2
		echo Connection closed >&2; exit 255`
	c, err := dial([]string{"sh", "-c", ssh, "ssh"}, "a", scriptOf(t, ""), func(message) {})
	if err != nil {
		t.Fatal(err)
	}
	err = c.greet(t.Context())
	if err == nil || !strings.HasPrefix(err.Error(), "gate: Permission denied; Connection closed") {
		t.Errorf("got %v", err)
	}
}

func TestHostMayHaveAPort(t *testing.T) {
	for host, want := range map[string]string{
		"a": "a", "u@a:22": "ssh://u@a:22", "fe80::1": "fe80::1", "[::1]:22": "ssh://[::1]:22",
		"ssh://a:22": "ssh://a:22", "ssh://[::1]:22": "ssh://[::1]:22",
	} {
		if got := destination(host); got != want {
			t.Errorf("%s became %s, want %s", host, got, want)
		}
	}
}

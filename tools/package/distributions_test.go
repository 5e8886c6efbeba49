package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A minimal image lacks some programs of the scripts, unless the package requires them.
func TestPackagesRequireWhatScriptsUse(t *testing.T) {
	b := &builder{root: "../..", version: "1.0.0", arch: "amd64"}
	path, err := b.pack("rpm", t.TempDir())
	must(t, err)
	rpm, err := os.ReadFile(path)
	must(t, err)
	for _, program := range []string{"/bin/sh", "/getent", "/install", "/useradd"} {
		if !bytes.Contains(rpm, []byte(program+"\x00")) { // the header is not compressed
			t.Errorf("the .rpm does not require %s", program)
		}
	}
	_, err = exec.LookPath("dpkg-deb")
	if err != nil {
		t.Skipf("needs dpkg-deb: %v", err)
	}
	path, err = b.pack("deb", t.TempDir())
	must(t, err)
	if depends := run(t, "dpkg-deb", "-f", path, "Depends"); !strings.Contains(depends, "passwd") {
		t.Errorf("the .deb depends on %q, and useradd is in passwd", depends)
	}
}

// needrestart evaluates the file as Perl, and matches each service against the keys of override_rc.
func TestNeedrestartSparesOurUnits(t *testing.T) {
	_, err := exec.LookPath("perl")
	if err != nil {
		t.Skipf("needs perl: %v", err)
	}
	services, err := filepath.Glob("systemd/*.service")
	must(t, err)
	for i, path := range services {
		services[i] = strings.Replace(filepath.Base(path), "@", "@1", 1)
	}
	const restarted = `do "./needrestart/wirepaxos.conf"; my $rules = $nrconf{override_rc};
		for my $unit (@ARGV) { print $unit unless grep { $unit =~ /$_/ && !$rules->{$_} } keys %$rules }`
	args := append([]string{"-e", restarted, "ssh.service"}, services...)
	if got := run(t, "perl", args...); got != "ssh.service" {
		t.Errorf("needrestart would restart %q", got)
	}
}

// tuned moves the threads that run when it starts off the isolated cores.
func TestUnitsStartAfterTuned(t *testing.T) {
	for _, name := range []string{"paxoskv@", "wirepaxos@", "wirepaxos-nic@"} {
		text, err := os.ReadFile("systemd/" + name + ".service")
		must(t, err)
		if !bytes.Contains(text, []byte("\nAfter=tuned.service\n")) {
			t.Errorf("%s may start before tuned", name)
		}
	}
}

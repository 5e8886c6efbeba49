package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"

	"wirepaxos/internal/debian"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/internal/version"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// run runs a program and returns what it prints.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// needPrograms skips a test unless the machine has some programs.
func needPrograms(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range programs {
		_, err := exec.LookPath(program)
		if err != nil {
			t.Skipf("needs %s: %v", program, err)
		}
	}
}

// buildPrograms returns a folder with both programs.
func buildPrograms(t *testing.T) string {
	t.Helper()
	tier.HideNodes()
	return systemtest.Programs(t, "cmd/wirepaxos", "cmd/paxoskv")
}

// unpacked returns a folder with the files of the .deb.
func unpacked(t *testing.T) string {
	t.Helper()
	needPrograms(t, "dpkg-deb")
	tier.HideNodes()
	// A package takes the programs in bin, and its version from their commit.
	run(t, "env", "CGO_ENABLED=0", "go", "-C", "../..", "build", "-trimpath", "-o", "bin/",
		"./cmd/wirepaxos", "./cmd/paxoskv")
	written, err := build("../..", t.TempDir())
	must(t, err)
	for _, path := range written {
		if info, err := os.Stat(path); err != nil || info.Size() < 1<<20 {
			t.Errorf("%s: %v, %v", path, info, err)
		}
	}
	root := t.TempDir()
	run(t, "dpkg-deb", "-x", written[0], root)
	control := run(t, "dpkg-deb", "-f", written[0])
	number, _, _ := strings.Cut(version.Of(debug.Module{Path: "wirepaxos"})[1:], "-")
	for _, field := range []string{"Package: wirepaxos", "Architecture: " + runtime.GOARCH,
		"Version: " + number} {
		if !strings.Contains(control, field) {
			t.Errorf("no %q in:\n%s", field, control)
		}
	}
	return root
}

// Packages have the architecture of their programs, which need not run on this machine.
func TestOtherArchitecture(t *testing.T) {
	other, inRPM := "arm64", "aarch64"
	if runtime.GOARCH == other {
		other, inRPM = "amd64", "x86_64"
	}
	b := &builder{root: t.TempDir(), stage: t.TempDir()}
	write := func(name, text string) {
		must(t, os.MkdirAll(filepath.Dir(b.root+name), 0o755))
		must(t, os.WriteFile(b.root+name, []byte(text), 0o600))
	}
	write("/go.mod", "module m\n")
	write("/cmd/wirepaxos/main.go", `package main; import "os"
		func main() { os.Mkdir(os.Args[2], 0o700); os.Create(os.Args[2] + "/page") }`)
	must(t, os.CopyFS(b.root+"/tools/package/scripts", os.DirFS("scripts")))
	run(t, "go", "-C", b.root, "build", "-o", "bin/paxoskv", "./cmd/wirepaxos")
	native, err := os.ReadFile(b.root + "/bin/paxoskv")
	must(t, err)
	// A relabelled copy that is not executable saves a cross-compilation.
	write("/bin/wirepaxos",
		strings.ReplaceAll(string(native), "GOARCH="+runtime.GOARCH, "GOARCH="+other))
	must(t, b.addProgram("wirepaxos"))
	if !b.contents.ContainsDestination("/usr/share/page") {
		t.Errorf("the program's page is not in %v", b.contents)
	}
	for format, arch := range map[string]string{"deb": other, "rpm": inRPM} {
		path, err := b.pack(format, t.TempDir())
		if err != nil || !strings.HasSuffix(path, arch+"."+format) {
			t.Errorf("the %s for %s is %q: %v", format, arch, path, err)
		}
	}
	if err := b.addProgram("paxoskv"); err == nil || !strings.Contains(err.Error(), other) {
		t.Errorf("programs of two architectures: %v", err)
	}
}

// units are those that an operator starts.
var units = []string{"wirepaxos@1", "wirepaxos-nic@eth1", "wirepaxos-metrics", "paxoskv@1"}

// most is the highest exposure that `systemd-analyze security` may find.
const most = 3.0

var (
	exposure = regexp.MustCompile(`exposure level for \S+ ([0-9.]+) `)
	manPage  = regexp.MustCompile(`man:([a-z-]+)\(1\)`)
)

// The package has what its units name, and systemd finds no fault with them.
func TestLongPackage(t *testing.T) {
	tier.Long(t)
	root := unpacked(t)
	for _, path := range []string{"/usr/bin/paxoskv", "/usr/share/bash-completion/completions/wirepaxos",
		"/usr/share/man/man1/wirepaxos-nic-attach.1.gz", "/usr/share/doc/wirepaxos/RUNBOOK.md",
		"/usr/share/wirepaxos/monitoring/alerts.yml", "/usr/share/wirepaxos/dissector/wirepaxos.lua",
		"/usr/include/wirepaxos.h",
		"/usr/share/doc/wirepaxos/latency.svg", "/etc/wirepaxos/node-1.env.example",
		"/etc/wirepaxos/paxoskv-1.env.example", "/etc/needrestart/conf.d/wirepaxos.conf"} {
		if _, err := os.Stat(root + path); err != nil {
			t.Error(err)
		}
	}
	checkLinks(t, root)
	// Prometheus would take all files there for rules.
	if _, err := os.Stat(root + "/usr/share/wirepaxos/monitoring/alerts_test.yml"); err == nil {
		t.Error("the package has tests")
	}
	folder := root + "/usr/lib/systemd/system/"
	for _, u := range units {
		name := regexp.MustCompile(`@.*`).ReplaceAllString(u, "@")
		text, err := os.ReadFile(folder + name + ".service")
		must(t, err)
		_, guide, _ := strings.Cut(string(text), " file://")
		_, err = os.Stat(root + strings.Fields(guide)[0])
		must(t, err)
		for _, page := range manPage.FindAllStringSubmatch(string(text), -1) {
			if _, err := os.Stat(root + "/usr/share/man/man1/" + page[1] + ".1.gz"); err != nil {
				t.Errorf("%s: %v", u, err)
			}
		}
	}
	analyze := analyzer(t)
	// The units of the machine that ours name.
	for _, name := range []string{"sysinit", "basic", "shutdown", "network", "network-online",
		"multi-user", "local-fs", "local-fs-pre", "umount"} {
		must(t, os.WriteFile(folder+name+".target", []byte("[Unit]\nDescription=x\n"), 0o644))
	}
	must(t, os.MkdirAll(root+"/bin", 0o755))
	must(t, os.WriteFile(root+"/bin/sh", nil, 0o755))
	for _, u := range units {
		unit := u + ".service"
		if text, err := analyze("verify", "--man=no", "--root="+root, unit); err != nil || text != "" {
			t.Errorf("verify %s: %v\n%s", unit, err, text)
		}
		text, err := analyze("security", "--offline=yes", "--root="+root, unit)
		found := exposure.FindStringSubmatch(text)
		if err != nil || found == nil {
			t.Fatalf("security %s: %v\n%s", unit, err, text)
		}
		if level, err := strconv.ParseFloat(found[1], 64); err != nil || level > most {
			t.Errorf("%s is exposed by %v, want at most %v:\n%s", unit, level, most, text)
		}
	}
	checkDropIn(t, root, analyze)
}

// checkDropIn installs the drop-ins of nic.md. systemd must then allow what they are for.
func checkDropIn(t *testing.T, root string, analyze func(...string) (string, error)) {
	text, err := os.ReadFile(root + "/usr/share/wirepaxos/systemd/low-latency.conf")
	must(t, err)
	for _, line := range manualLines(t, nicPage, "## Cores, priority, interrupts", 3) {
		if !strings.Contains(string(text), line) {
			t.Errorf("the comment of the drop-in lacks %q", line)
		}
		if !strings.HasPrefix(line, "systemctl ") { // analyze reads the files itself
			run(t, "sh", "-c", strings.ReplaceAll(line, " /", " "+root+"/"))
		}
	}
	edited := manualLines(t, nicPage, "## Busy polling", busyPollingLines)[1:]
	must(t, os.WriteFile(root+"/etc/systemd/system/wirepaxos@.service.d/override.conf",
		[]byte(strings.Join(edited, "\n")+"\n"), 0o644))
	const unit = "wirepaxos@1.service"
	if out, err := analyze("verify", "--man=no", "--root="+root, unit); err != nil || out != "" {
		t.Errorf("verify with the drop-in: %v\n%s", err, out)
	}
	out, err := analyze("security", "--offline=yes", "--json=short", "--root="+root, unit)
	for _, want := range []string{"may acquire realtime scheduling", "/dev/cpu_dma_latency",
		"has privileges to change resource use parameters", "has access to hardware devices",
		"has network configuration privileges"} {
		if err != nil || !strings.Contains(out, want) {
			t.Fatalf("no %q with the drop-in: %v\n%s", want, err, out)
		}
	}
}

// analyzer returns a function that runs systemd-analyze: the machine's, or that of Debian.
func analyzer(t *testing.T) func(args ...string) (string, error) {
	t.Helper()
	const program = "systemd-analyze"
	command := exec.Command
	if _, err := exec.LookPath(program); err != nil {
		tree, err := debian.ProgramOf(t.Context(), "systemd", program, t.Logf)
		if errors.Is(err, debian.ErrMissing) {
			t.Skipf("needs %s: %v", program, err)
		}
		must(t, err)
		command = func(name string, args ...string) *exec.Cmd {
			return tree.Command(t.Context(), name, args...)
		}
	}
	return func(args ...string) (string, error) {
		out, err := command(program, append([]string{"--no-pager"}, args...)...).CombinedOutput()
		return strings.TrimSpace(string(out)), err
	}
}

// The installation ends with the next step, which is another one after an upgrade.
func TestNextStep(t *testing.T) {
	machine := t.TempDir() // its programs change nothing
	for _, name := range []string{"getent", "useradd", "install", "systemctl"} {
		must(t, os.WriteFile(machine+"/"+name, []byte("#!/bin/sh\n"), 0o755))
	}
	t.Setenv("PATH", machine+":"+os.Getenv("PATH"))
	for _, c := range []struct{ args, want string }{
		{"configure", "First install"}, {"configure 0.1.0", "An upgrade"},
		{"1", "First install"}, {"2", "An upgrade"},
	} {
		out := run(t, "sh", append([]string{"scripts/install.sh"}, strings.Fields(c.args)...)...)
		if !strings.Contains(out, c.want) {
			t.Errorf("%s: no %q in %q", c.args, c.want, out)
		}
	}
}

// An upgrade warns of a node that would refuse its next start.
func TestUpgradeWarnsOfAMissingKey(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"getent", "useradd", "install", "systemctl", "firewall-cmd"} {
		must(t, os.WriteFile(root+"/"+name, []byte("#!/bin/sh\n"), 0o755))
	}
	t.Setenv("PATH", root+":"+os.Getenv("PATH"))
	t.Setenv("DPKG_ROOT", root)
	must(t, os.MkdirAll(root+"/etc/wirepaxos", 0o755))
	for settings, warns := range map[string]bool{"#PAXOSKV_KEY=k": true, "PAXOSKV_TLS_KEY=k": true,
		"PAXOSKV_KEY=k": false, "OPTIONS=--key k": false, "PAXOSKV_INSECURE=true": false} {
		must(t, os.WriteFile(root+"/etc/wirepaxos/paxoskv-1.env", []byte(settings+"\n"), 0o644))
		out := run(t, "sh", "scripts/install.sh", "configure", "0.10.0")
		if strings.Contains(out, "names no key") != warns {
			t.Errorf("with %s it says %q", settings, out)
		}
	}
}

// checkLinks checks that each link in the pages of an unpacked package leads to one of its files.
func checkLinks(t *testing.T, root string) {
	pages, _ := filepath.Glob(root + "/usr/share/*/*/*.md") // the pattern is valid
	links := 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		for _, parts := range link.FindAllStringSubmatch(string(text), -1) {
			_, missing := os.Stat(filepath.Join(filepath.Dir(page), parts[2]))
			err, links = errors.Join(err, missing), links+1
		}
		if err != nil {
			t.Errorf("%s: %v", page, err)
		}
	}
	if links < 10 {
		t.Errorf("%d pages have only %d links", len(pages), links)
	}
}

// A node exits after a failed write, and at each start while its disk fails. systemd must not give
// up on it. With Restart=on-failure it would after SIGPIPE, SIGHUP or a stray SIGTERM.
func TestUnitsRestartWithoutLimit(t *testing.T) {
	for _, name := range []string{"paxoskv@", "wirepaxos@", "wirepaxos-metrics"} {
		text, err := os.ReadFile("systemd/" + name + ".service")
		must(t, err)
		unit, service, _ := strings.Cut(string(text), "\n[Service]\n")
		if !strings.Contains(unit, "\nStartLimitIntervalSec=0\n") ||
			!strings.Contains(service, "\nRestart=always\n") {
			t.Errorf("%s.service does not restart a failed node without limit", name)
		}
	}
}

// Only a start that has failed delays the next one.
func TestUnitsPauseAfterAFailedStart(t *testing.T) {
	machine := t.TempDir()
	must(t, os.WriteFile(machine+"/sleep", []byte("#!/bin/sh\necho pause\n"), 0o755))
	t.Setenv("PATH", machine+":"+os.Getenv("PATH"))
	for _, name := range []string{"paxoskv@", "wirepaxos@"} {
		text, err := os.ReadFile("systemd/" + name + ".service")
		must(t, err)
		own := regexp.MustCompile(`\nRuntimeDirectory=(.*)`).FindSubmatch(text)[1]
		unit := strings.NewReplacer("\\\n", " ", "/run/"+string(own), t.TempDir()).
			Replace(string(text))
		step := func(key, result string) string {
			t.Setenv("SERVICE_RESULT", result)
			line := regexp.MustCompile(key + `=-/bin/sh -c '(.*)'`).FindStringSubmatch(unit)
			return run(t, "sh", "-c", line[1])
		}
		got := []string{step("ExecStopPost", "exit-code"), step("ExecStopPost", "success"),
			step("ExecStartPost", ""), step("ExecStopPost", "exit-code")}
		if strings.Join(got, ",") != "pause\n,,," {
			t.Errorf("%s.service: %q", name, got)
		}
	}
}

// Each variable of the examples is a flag, also those in comments.
func TestLongExamples(t *testing.T) {
	tier.Long(t)
	bin := buildPrograms(t)
	for file, command := range map[string][2]string{"node": {"wirepaxos", "replica"},
		"paxoskv": {"paxoskv", "serve"}} {
		text, err := os.ReadFile("etc/" + file + "-1.env.example")
		must(t, err)
		help := run(t, bin+"/"+command[0], "help", command[1])
		variable := regexp.MustCompile(`(?m)^#?` + strings.ToUpper(command[0]) + `_(\w+)=\S+$`)
		found := variable.FindAllStringSubmatch(string(text), -1)
		if len(found) != strings.Count(string(text), "=") {
			t.Errorf("%s: only these are variables of %s: %q", file, command[0], found)
		}
		for _, v := range found {
			flag := "--" + strings.ReplaceAll(strings.ToLower(v[1]), "_", "-")
			if !strings.Contains(help, " "+flag+" ") {
				t.Errorf("%s: there is no flag %s", file, flag)
			}
		}
	}
}

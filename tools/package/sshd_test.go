package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"wirepaxos/bench/netlab"
)

// sshHosts are machines with an sshd each, named a, b, c and so on. One more machine, the desk,
// reaches each over a link of its own, ssh0. Users, keys and sudoers are in the machines' own /etc.
type sshHosts struct {
	*machines
	count, desk int
	before      string // the traces before any measurement
}

// hostFiles are the files in /etc of all machines. The user guest may not use sudo.
var hostFiles = map[string]string{
	"passwd": "root:*:0:0::/var/lib:/bin/sh\nsshd:*:100:100::/run/sshd:/bin/false\n" +
		"admin:*:1000:100::/var/lib:/bin/sh\nguest:*:1001:100::/var/lib:/bin/sh\n",
	"group":         "root:*:0:\nusers:*:100:\n",
	"hosts":         "127.0.0.1 localhost machine\n",
	"nsswitch.conf": "passwd: files\ngroup: files\nhosts: files\n",
	"sudoers": "admin ALL=(ALL) NOPASSWD: ALL\nguest ALL=(ALL) ALL\n" +
		"Defaults:admin log_input, iolog_dir=/run/sudo-input\n",
	"pam.d/sudo": "auth required pam_deny.so\naccount required pam_permit.so\n" +
		"session required pam_permit.so\n",
	"ssh/sshd_config": "HostKey /etc/ssh/host\nAuthorizedKeysFile /etc/ssh/user.pub\n" +
		"StrictModes no\nPidFile none\n",
}

// ownTemporaries gives an sshd the machine's own directories. /var/tmp has them, and is last.
const ownTemporaries = `mkdir -m 755 /run/sshd
for d in tmp dev/shm var/tmp; do mount -n --bind "$0/$d" /$d; done
`

// newSSHHosts starts the hosts. setUp is shell code that runs on each before its sshd.
func newSSHHosts(t *testing.T, name string, count int, setUp string) *sshHosts {
	const sshd = "/usr/sbin/sshd"
	needPrograms(t, "ip", "ssh", "ssh-keygen", "sudo", sshd)
	h := &sshHosts{machines: newMachines(t, name, count+1, netlab.HostSpec{}), count: count,
		desk: count + 1}
	t.Parallel()
	h.writeEtc()
	for id := 1; id <= count; id++ {
		link := fmt.Sprint("ssh", id)
		h.ip(h.desk, "link add "+link+" type veth peer name ssh0 netns "+h.namespace(id))
		h.ip(h.desk, fmt.Sprintf("address add 10.78.%d.2/24 dev %s", id, link))
		h.ip(h.desk, "link set "+link+" up")
		h.ip(id, fmt.Sprintf("address add 10.78.%d.1/24 dev ssh0", id))
		h.ip(id, "link set ssh0 up")
		for _, dir := range []string{"var/tmp", "dev/shm", "tmp"} {
			must(t, os.MkdirAll(h.path(id, dir), 0o755))
			must(t, os.Chmod(h.path(id, dir), 0o777|fs.ModeSticky))
		}
		// The owner has deferred the interrupts. A measurement must end that, and then restore it.
		run(t, "ip", "netns", "exec", h.namespace(id), "sh", "-ec", "cd /sys/class/net/wp0; "+
			"echo 1 > napi_defer_hard_irqs; echo 50000 > gro_flush_timeout")
		h.start(id, ownTemporaries+setUp, sshd+" -D -e")
	}
	for id := 1; id <= count; id++ {
		h.says(fmt.Sprintf("sshd@%d.log", id), "Server listening")
	}
	h.before = h.traces()
	return h
}

// writeEtc writes the users, and the keys and settings of ssh.
func (h *sshHosts) writeEtc() {
	etc := h.path(h.desk, "etc")
	write := func(name, text string) {
		path := filepath.Join(etc, name)
		must(h.t, os.MkdirAll(filepath.Dir(path), 0o755))
		must(h.t, os.WriteFile(path, []byte(text), 0o644))
	}
	for name, text := range hostFiles {
		write(name, text)
	}
	for _, key := range []string{"host", "user"} {
		run(h.t, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", etc+"/ssh/"+key)
	}
	hostKey, err := os.ReadFile(etc + "/ssh/host.pub")
	must(h.t, err)
	write("ssh/ssh_known_hosts", "10.78.* "+string(hostKey))
	config := "IdentityFile /etc/ssh/user\nIdentitiesOnly yes\nRemoteCommand false\n" +
		"Host unknown\nHostName 10.78.1.1\nHostKeyAlias unknown\n"
	for id := 1; id <= h.count; id++ {
		config += fmt.Sprintf("Host %c\nHostName 10.78.%d.1\n", 'a'+id-1, id)
	}
	write("ssh/ssh_config", config)
	for id := 1; id <= h.count; id++ {
		run(h.t, "cp", "-a", etc, h.path(id, ""))
	}
}

func (h *sshHosts) namespace(id int) string { return h.lab.Hosts()[id-1].Namespace }

func (h *sshHosts) ip(id int, line string) string {
	h.t.Helper()
	return run(h.t, "ip", append([]string{"-n", h.namespace(id)}, strings.Fields(line)...)...)
}

// processes returns the command lines of a host's processes by their ids, except those of sshd.
func (h *sshHosts) processes(id int) map[int]string {
	all := map[int]string{}
	for _, word := range strings.Fields(run(h.t, "ip", "netns", "pids", h.namespace(id))) {
		pid, _ := strconv.Atoi(word)
		line, _ := os.ReadFile("/proc/" + word + "/cmdline") // empty if it has ended
		program, _, _ := strings.Cut(string(line), "\x00")
		// A thread of a test may be in the namespace for a moment.
		if program != "" && !strings.Contains(program, "sshd") && pid != os.Getpid() {
			all[pid] = strings.ReplaceAll(string(line), "\x00", " ")
		}
	}
	return all
}

// traces lists all that a measurement may leave on the hosts.
func (h *sshHosts) traces() (text string) {
	for id := 1; id <= h.count; id++ {
		for _, dir := range []string{"tmp", "var", "dev", "run", "home"} {
			_ = filepath.WalkDir(h.path(id, dir), func(path string, _ fs.DirEntry, _ error) error {
				if !strings.Contains(path, "/sudo") { // which keeps its own records
					text += path + "\n"
				}
				return nil
			})
		}
		text += fmt.Sprintln("XDP:", strings.Contains(h.ip(id, "link show wp0"), "xdp"))
		text += run(h.t, "ip", "netns", "exec", h.namespace(id), "cat",
			"/sys/class/net/wp0/napi_defer_hard_irqs", "/sys/class/net/wp0/gro_flush_timeout")
		text += fmt.Sprintln(h.processes(id))
	}
	return text
}

// awaitClean waits until the hosts are as they were.
func (h *sshHosts) awaitClean() {
	h.t.Helper()
	await(h.t, "the hosts are as they were", func() bool { return h.traces() == h.before },
		func() string { return "before:\n" + h.before + "\nnow:\n" + h.traces() })
}

// isClean checks that the hosts are as they were.
func (h *sshHosts) isClean() {
	h.t.Helper()
	if now := h.traces(); now != h.before {
		h.t.Errorf("the hosts were:\n%s\nand are:\n%s", h.before, now)
	}
}

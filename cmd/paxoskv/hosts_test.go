package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"wirepaxos/dataplane/vethtest"
)

// onOwnMachine moves the test's goroutine to a network namespace with the address 192.0.2.1. It
// returns a file with the password "secret".
func onOwnMachine(t *testing.T) (passwordFile string) {
	vethtest.New(t, 1)
	address, err := netlink.ParseAddr("192.0.2.1/24")
	must(t, err)
	must(t, netlink.AddrAdd(vethtest.Link(t, vethtest.A), address))
	must(t, netlink.LinkSetUp(vethtest.Link(t, "lo")))
	passwordFile = filepath.Join(t.TempDir(), "password")
	must(t, os.WriteFile(passwordFile, []byte("secret\n"), 0o600))
	return passwordFile
}

// awaitAgreedPrimary waits until a Sentinel names a master at 192.0.2.1 that the log has agreed on.
func awaitAgreedPrimary(t *testing.T, sentinel string) {
	await(t, "the master has the machine's address", func() bool {
		reply := ask(sentinel, "SENTINEL MASTER mymaster")
		return strings.Contains(reply, "192.0.2.1") && !strings.Contains(reply, "config-epoch $1 0")
	})
}

// Neither --listen nor the cluster file has an IP address, so the machine's is announced.
func TestAnnouncesTheMachine(t *testing.T) {
	startAlone(t, "--password-file", onOwnMachine(t), "--listen", ":6379",
		"--sentinel-listen", ":26379")
	awaitAgreedPrimary(t, "127.0.0.1:26379")
}

func TestLocalBeyondTheLoopback(t *testing.T) {
	l := startThree(t, 7001, t.TempDir(), "--password-file", onOwnMachine(t), "--host", "0.0.0.0")
	defer l.end()
	for i, r := range l.list().Replicas {
		if r.Addr != fmt.Sprint("192.0.2.1:", 7001+i) ||
			!strings.HasPrefix(ask(r.Addr, "GET a"), "-NOAUTH") || ask(r.Addr, "AUTH secret") != "+OK" {
			t.Errorf("replica %d does not take clients with the password at %s", r.ID, r.Addr)
		}
		awaitAgreedPrimary(t, r.Sentinel)
	}
}

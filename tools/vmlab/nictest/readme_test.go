package nictest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"wirepaxos/paxos/control"
)

// The README's lines for AF_XDP run three replicas and a client, each on a NIC of its own. The
// loops get no core, since the guest has two.
func TestREADME(t *testing.T) {
	readme, err := os.ReadFile(os.Getenv("WIREPAXOS_README"))
	if err != nil {
		t.Skip("needs four NICs on one wire: `make zerocopy` makes them in a virtual machine")
	}
	nics := strings.Split(os.Getenv("WIREPAXOS_NICS"), ",")
	socket := func(host int) string { return "/run/" + nics[host] + ".sock" }
	line := func(host int, command, more string) *exec.Cmd {
		text := regexp.MustCompile(`(?m)^    wirepaxos ` + command + ` [^#\n]*`).Find(readme)
		if text == nil {
			t.Fatalf("the README has no line `wirepaxos %s`", command)
		}
		pairs := []string{"eth1", nics[host], "/run/wp.sock", socket(host), "--core 2", ""}
		for i, name := range nics[:3] {
			link, err := net.InterfaceByName(name)
			must(t, err)
			pairs = append(pairs, fmt.Sprint("MAC", i+1), link.HardwareAddr.String())
		}
		words := strings.Fields(strings.NewReplacer(pairs...).Replace(string(text)) + more)
		cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stdout
		return cmd
	}
	// An emulated machine has long pauses.
	const flags = " --mode zerocopy --nice 0 --set heartbeat=200ms --set leader_timeout=3s"
	for host := range 3 {
		replica := line(host, "replica --interface", flags+" --state-dir "+t.TempDir())
		must(t, replica.Start())
		t.Cleanup(func() { _ = replica.Wait() }) // it is killed by then
	}
	must(t, line(3, "client --interface", flags+" --values 200 --warmup 0s --ready 1h").Run())
	var kicks, frames uint64
	for host := range 3 {
		for line(host, "admin status", "").Run() != nil { // a majority may have done without it
			time.Sleep(time.Second)
		}
		text, err := exec.Command("wirepaxos", "status", socket(host)).Output()
		var s control.Status
		must(t, errors.Join(err, json.Unmarshal(text, &s)))
		kicks, frames = kicks+s.Ports[0].TxSyscalls, frames+s.Ports[0].TxFrames
	}
	fmt.Printf("figure kicks/frame %.2f\n", float64(kicks)/float64(frames))
	// A frame gets its ninth kick after 190 ms. A kick in every cycle makes dozens.
	if kicks > 8*frames {
		t.Errorf("%d kicks for %d frames", kicks, frames)
	}
}

package cluster

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

const macs = "02:00:00:00:00:01,02:00:00:00:00:02,02:00:00:00:00:03"

func TestFromPeers(t *testing.T) {
	for list, want := range map[string]string{
		macs: "afxdp 1=02:00:00:00:00:01/0 2=02:00:00:00:00:02/0 3=02:00:00:00:00:03/0",
		"KV1.example, 10.0.0.2:9,[fd00::3]:8,fd00::4": "udp 1=kv1.example:7471 2=10.0.0.2:9 " +
			"3=[fd00::3]:8 4=[fd00::4]:7471",
		"a,3=c,d": "udp 1=a:7471 3=c:7471 4=d:7471",
	} {
		f, err := FromPeers(list)
		if err != nil {
			t.Fatal(err)
		}
		got := string(f.Transport)
		for _, n := range f.Acceptors() {
			got += fmt.Sprintf(" %d=%s", n.ID, f.endpointKey(n))
		}
		if got != want || f.Storage != StorageWAL || f.Cluster != 0 {
			t.Errorf("%s is %s with storage %s, want %s", list, got, f.Storage, want)
		}
	}
}

func TestFromPeersRefuses(t *testing.T) {
	for args, want := range map[string]string{
		"a,,b":                  `--peers: "" is neither a MAC`,
		"a,b,":                  `--peers: "" is neither a MAC`,
		"10.0.0.256":            "is neither a MAC",
		"02:00:00:00:01":        "is neither a MAC",
		"0200.0000.000a":        "write a MAC with colons",
		"0200-0000-000A":        "write a MAC with colons",
		"020000-00000a":         "write a MAC with colons",
		"02-00-00-00-00-01":     "write a MAC with colons",
		"a,b,A:7471":            "an address is there twice",
		"a,1=b":                 "b has id 1, which is taken",
		"2=a,1=b,c":             "c has id 2, which is taken: write ID=c",
		"a,54=b":                `id "54" of b is not allowed: write 1 to 50`,
		"0=a":                   `id "0" of a is not allowed`,
		"a," + macs:             "are mixed",
		"a,b,c,d,e,f,g,h":       "at most 7",
		"a window":              "--set window: want KEY=VALUE",
		"a cluster=0x1":         "--set cluster=0x1: want KEY=VALUE",
		"a node=[{id=9}]":       "want KEY=VALUE",
		"a windows=1":           `--set windows=1: key "windows" is unknown`,
		"a window=big":          "--set window=big: window cannot have this value: write a power",
		"a window=100":          "--peers: window 100 is not allowed",
		"a lease=5":             `--set lease=5: lease "5" is not a duration`,
		"a lease=":              `--set lease=: lease "" is not a duration`,
		"a storage=disk":        `storage "disk" is not allowed`,
		macs + " transport=udp": "node 1: ip is missing",
	} {
		words := strings.Fields(args)
		_, err := FromPeers(words[0], words[1:]...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}

// "client --id 4" is the same node in a cluster of three and of five, and never a replica.
func TestClientIDsOutlastGrowth(t *testing.T) {
	for _, list := range []string{"a,b,c", "a,b,c,d,e"} {
		f, _ := FromPeers(list)
		for number, want := range map[uint16]uint16{1: 51, 4: 54, 9: 59, 54: 54, 0: 0, 10: 0} {
			n, err := f.Find(Client, number)
			if n.ID != want || (err == nil) != (want != 0) {
				t.Errorf("%s: client %d is node %d (%v), want %d", list, number, n.ID, err, want)
			}
		}
	}
}

func TestFileOfPeersIsShortAndEquivalent(t *testing.T) {
	f, err := FromPeers("a,3=10.0.0.3:9", "lease=1s", "max_value=8192", "groups=2", "idle=block",
		"multicast=false")
	if err != nil {
		t.Fatal(err)
	}
	text := f.Encode()
	const want = `cluster = "auto" # "wirepaxos admin bootstrap" begins the cluster
groups = 2
transport = "udp"
encrypt = true
storage = "wal"
idle = "block"
max_value = 8192
slow_learner = "auto"
timing.lease = "1s"

[[node]]
id        = 1
roles     = ["replica", "client"]
ip        = "a"

[[node]]
id        = 3
roles     = ["replica", "client"]
ip        = "10.0.0.3"
port      = 9
`
	if string(text) != want {
		t.Errorf("got\n%swant\n%s", text, want)
	}
	again, _, err := Parse(f.Name, text)
	if err != nil {
		t.Fatal(err)
	}
	again.lines = nil
	for i := range again.Nodes {
		again.Nodes[i].at = ""
	}
	if !reflect.DeepEqual(f, again) {
		t.Errorf("the file is\n%+v, and the list\n%+v", again, f)
	}
}

// A setting on top of a file leaves the others, and the lines of errors.
func TestSetOnAFile(t *testing.T) {
	f, _ := FromPeers("a", "lease=1s", "groups=2", "multicast=auto")
	f, _, _ = Parse("c.toml", f.Encode())
	before := string(f.Encode())
	err := f.Set("retry=20ms")
	after := strings.Replace(string(f.Encode()), "timing.retry = \"20ms\"\n", "", 1)
	if err != nil || after != before || f.Timing.Retry.Milliseconds() != 20 {
		t.Errorf("%v:\n%s", err, f.Encode())
	}
	f.Storage = "none"
	err = f.Validate()
	if err == nil || !strings.HasPrefix(err.Error(), "c.toml:6: storage") {
		t.Errorf("got %v", err)
	}
}

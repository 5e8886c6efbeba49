package cluster

import (
	"errors"
	"strings"
	"testing"
)

func TestIsLocal(t *testing.T) {
	for peers, want := range map[string]bool{"127.0.0.1:1,127.0.0.2:1": true, "[::1]:1": true,
		"localhost:1": true, "127.0.0.1:1,10.0.0.1": false, "kv1": false,
		"02:00:00:00:00:01": false} {
		f, err := FromPeers(peers)
		if err != nil {
			t.Fatal(err)
		}
		if f.IsLocal() != want {
			t.Errorf("%s: want %v", peers, want)
		}
		f.Nodes[0].Bind = "0.0.0.0"
		if f.IsLocal() {
			t.Errorf("%s is local although it listens on all addresses", peers)
		}
	}
}

const handWritten = `cluster = "0x00000000000000d1"
transport = "udp"
%node = [{id = 1, roles = ["replica"], ip = "10.0.0.1"}]`

func parseWith(t *testing.T, lines string) *File {
	f, _, err := Parse("c.toml", []byte(strings.Replace(handWritten, "%", lines, 1)))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestMemoryMustBeNamed(t *testing.T) {
	for _, line := range []string{"", "storage = \"memory\"\n"} {
		f := parseWith(t, line)
		if err := f.Set("window=4096"); err != nil {
			t.Fatal(err)
		}
		if f.CheckDurable() == nil {
			t.Errorf("a file with %q may run", line)
		}
		if err := errors.Join(f.Set("storage=memory"), f.CheckDurable()); err != nil {
			t.Fatal(err)
		}
	}
	if err := parseWith(t, "storage = \"wal\"\n").CheckDurable(); err != nil {
		t.Fatal(err)
	}
}

func TestAKeyEncryptsUnlessTheFileSaysNo(t *testing.T) {
	for line, want := range map[string]bool{"": true, "encrypt = false\n": false} {
		again, _, err := Parse("c.toml", parseWith(t, line).Encode())
		if err != nil {
			t.Fatal(err)
		}
		if again.Encrypt != want {
			t.Errorf("with %q: want %v", line, want)
		}
	}
}

package cluster

import (
	"fmt"
	"strings"
	"testing"
)

func TestSetAddress(t *testing.T) {
	for text, want := range map[string]string{
		"localhost": "localhost 0", "KV-0.kv.invalid.:7": "kv-0.kv.invalid. 7",
		"kv_1": "kv_1 0", "10.0.0.1:7": "10.0.0.1 7", "::ffff:10.0.0.1": "10.0.0.1 0",
		"fd77::1": "fd77::1 0", "[fd77::1]": "fd77::1 0", "[fd77::1]:7": "fd77::1 7",
		"": "neither", "10.0.0.256": "neither", "10.0.1": "neither", "a..b": "neither",
		"a b": "neither", "kv:http": "port", "kv:0": "port", "kv:65536": "port",
		"::": "one host", "fe80::1%eth1": "link-local",
	} {
		var n Node
		err := n.SetAddress(text)
		got := fmt.Sprint(n.Advertised(), " ", n.Port)
		if err != nil && !strings.Contains(err.Error(), want) || err == nil && got != want {
			t.Errorf("%q: %s, %v; want %s", text, got, err, want)
		}
	}
}

func namedFile() *File {
	f := New()
	f.Transport = TransportUDP
	f.Nodes = []Node{NewNode(1, Replica), NewNode(2, Replica), NewNode(3, Client),
		NewNode(4, Client)}
	f.Nodes[0].Address, f.Nodes[0].Bind, f.Nodes[1].Address = "kv1", "[::]:80", "fd77::2"
	return f
}

func TestEndpointsOfNames(t *testing.T) {
	f := namedFile()
	f.SetGroups(1, 2)
	f, _, err := Parse("cluster.toml", f.Encode())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range f.Split()[1].Endpoints() {
		got = append(got, e.Key+" "+e.Bind)
	}
	const want = "kv1:7472 [::]:81,[fd77::2]:7472 ,client 3 ,client 4 "
	if strings.Join(got, ",") != want {
		t.Errorf("the second group has %q", got)
	}
}

func TestAddressesThatAreRefused(t *testing.T) {
	for want, change := range map[string]func(f *File){
		`bind "kv1" is not allowed`: func(f *File) { f.Nodes[0].Bind = "kv1" },
		"bind is for the kernel's": func(f *File) {
			f.Transport, f.Link = TransportAFXDP, LinkUDP4
		},
		"kv1 is not an IPv4 address, which AF_XDP needs": func(f *File) {
			f.Transport, f.Link, f.Nodes[0].Bind = TransportAFXDP, LinkUDP4, ""
		},
		"ip is missing": func(f *File) { f.Nodes[2].Roles |= Learner },
	} {
		f := namedFile()
		change(f)
		err := f.Validate()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

package wire

import (
	"bytes"
	"reflect"
	"testing"
)

func FuzzRoster(f *testing.F) {
	good := Roster{Version: 4}.With(Replica{Node: 5, Since: 3, Goal: GoalVote, Replaces: 1,
		Address: "kv5:7471"}).With(Replica{Node: 1, Since: 1, Address: "kv1:7471"})
	data := EncodeRoster(good)
	if r, ok := DecodeRoster(append(data, 0, 0)); !ok || !reflect.DeepEqual(r, good) {
		f.Fatalf("%+v comes back as %+v, %v", good, r, ok)
	}
	for name, bad := range map[string][]byte{
		"cut short":        data[:len(data)-1],
		"an address twice": bytes.Replace(data, []byte("kv5"), []byte("kv1"), 1),
		"version 0":        EncodeRoster(Roster{Replicas: good.Replicas}),
		"an id twice":      append(bytes.Clone(data), data[rosterFixed:]...),
	} {
		if _, ok := DecodeRoster(bad); ok {
			f.Errorf("a roster is taken with %s", name)
		}
		f.Add(bad)
	}
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, ok := DecodeRoster(data); ok && !bytes.HasPrefix(data, EncodeRoster(r)) {
			t.Errorf("%x is read as %+v", data, r)
		}
	})
}

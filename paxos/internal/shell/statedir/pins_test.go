package statedir

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/statefile"
)

// waitingPin is founded.pin of a node that has only waited.
var waitingPin = withSum(bootstrap.Status{ID: 3, Identity: 5,
	Charter: bootstrap.Charter{Servers: []bootstrap.Server{{ID: 3, Address: "here"}}}}.Encode())

// leave writes a file as an earlier process has left it.
func leave(t *testing.T, s *State, ending string, data []byte) {
	noErrors(t, s.replaceFile(ending, statefile.Writes(data)))
}

// secondCluster leaves the record of cluster 5, which was bootstrapped after cluster 7.
func secondCluster(t *testing.T, d statefile.Disk, values map[string]string) {
	s := NewState(d, "dir", 5, 1, 3)
	values[keyPin] = pinOf(5, bootstrap.Origin{Root: 5, Born: 200})
	leave(t, s, copyEndings[0], encodeRecord(s.base, 1, values))
}

// A node's real state counts, whatever a node that had waited in its directory has left there.
func TestRealStateOutranksWaiting(t *testing.T) {
	for name, left := range map[string]func(d statefile.Disk){
		"a waiting pin": func(d statefile.Disk) { leave(t, foundedOn(d), keyPin, waitingPin) },
		"a voided record": func(d statefile.Disk) {
			leave(t, foundedOn(d), keyPin, waitingPin)
			leave(t, nodeOn(d), unpinnedEnding, nil)
		},
		"a voided record, after an earlier recovery": func(d statefile.Disk) {
			leave(t, foundedOn(d), "old.toml", (&cluster.File{Cluster: 6}).Encode())
			leave(t, foundedOn(d), keyPin, waitingPin)
			leave(t, nodeOn(d), unpinnedEnding, nil)
		},
		"a cluster that has not begun": func(d statefile.Disk) {
			leave(t, foundedOn(d), keyPin, withSum([]byte(pinOf(5, bootstrap.Origin{}))))
		},
		"a cluster in which nobody has voted": func(d statefile.Disk) {
			secondCluster(t, d, map[string]string{})
			leave(t, nodeOn(d), unpinnedEnding, nil)
		},
	} {
		f := recordFile(cluster.StorageWAL)
		d := format2Disk(t, f)
		left(d)
		for start := range 2 {
			if got := textOf(foundedOn(d), keyPin); got != string(withSum(f.Charter)) {
				t.Errorf("%s: start %d has the pin %q", name, start, got)
			}
			noErrors(t, nodeOn(d).Upgrade(f))
		}
	}
}

func TestWaitingVoidsNothing(t *testing.T) {
	d := format2Disk(t, recordFile(cluster.StorageWAL))
	noErrors(t, foundedOn(d).Replace(keyPin, statefile.Writes(waitingPin)))
	if d.cached[testBase+unpinnedEnding] != nil {
		t.Error(listing(d))
	}
}

// Both clusters may have answered writes, so only the operator can choose.
func TestTwoClustersThatRan(t *testing.T) {
	for _, isVoided := range []bool{false, true} {
		f := recordFile(cluster.StorageWAL)
		d := format2Disk(t, f)
		secondCluster(t, d, map[string]string{keyMarker: "1"})
		if isVoided {
			leave(t, nodeOn(d), unpinnedEnding, nil)
		}
		const want = "0x0000000000000007 is the older one, and 0x0000000000000005 the newer one"
		if got := textOf(foundedOn(d), keyPin); !strings.Contains(got, want) {
			t.Errorf("it has %q", got)
		}
		NewState(d, "dir", 5, 1, 3).Discard()
		if got := textOf(foundedOn(d), keyPin); got != string(withSum(f.Charter)) {
			t.Errorf("without the newer one it has %q", got)
		}
	}
}

// A disaster recovery has begun in this directory. Only the file ….unpinned shows whether it has
// voided the old cluster's pin, so a start that cannot read that file must fail.
func TestUnreadableMarkDecidesNothing(t *testing.T) {
	d := format2Disk(t, recordFile(cluster.StorageWAL))
	leave(t, foundedOn(d), "old.toml", (&cluster.File{Cluster: 7}).Encode())
	leave(t, foundedOn(d), keyPin, waitingPin)
	pin, err := foundedOn(unreadableDisk{d, testBase + unpinnedEnding}).readPin()
	if !errors.Is(err, fs.ErrPermission) {
		t.Errorf("got %q, %v; want the error of the read", pin, err)
	}
}

package topology

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
)

// fake reads a machine from a fake sysfs. The strings have a character for each core: the digit of
// its NUMA node, and a letter that siblings share.
func fake(nodes, physical, isolated string) Machine {
	sysfs, set := fstest.MapFS{}, CoreSet{}
	set.Isolated, _ = dataplane.ParseCores(isolated)
	for id, node := range nodes {
		set.Allowed = append(set.Allowed, id)
		pair := []int{strings.IndexByte(physical, physical[id]),
			strings.LastIndexByte(physical, physical[id])}
		siblings := []byte(dataplane.FormatCores(slices.Compact(pair)) + "\n")
		dir := fmt.Sprintf("cpu%d/", id)
		sysfs[dir+"topology/thread_siblings_list"] = &fstest.MapFile{Data: siblings}
		sysfs[dir+"node"+string(node)] = &fstest.MapFile{}
	}
	return Read(sysfs, set)
}

func TestChoose(t *testing.T) {
	for name, c := range map[string]struct {
		machine Machine
		nicNode int
		want    string
	}{
		"unknown cores":     {nil, NoNode, "[]"},
		"no sysfs":          {Read(fstest.MapFS{}, CoreSet{Allowed: []int{0, 4, 5}}), 1, "[4 5 0]"},
		"one core":          {fake("0", "a", ""), NoNode, "[0]"},
		"isolated cores":    {fake("0000", "abcd", "2-3"), NoNode, "[2 3 1 0]"},
		"core 0 isolated":   {fake("0000", "abcd", "0,3"), NoNode, "[3 0 1 2]"},
		"adjacent siblings": {fake("000000", "aabbcc", ""), NoNode, "[2 4 1 3 5 0]"},
		"distant siblings":  {fake("000000", "abcabc", ""), NoNode, "[1 2 3 4 5 0]"},
		"alternating nodes": {fake("010101", "abcdef", ""), NoNode, "[1 3 5 2 4 0]"},
		"the larger node":   {fake("000111", "abcdef", "2-4"), NoNode, "[3 4 2 1 5 0]"},
		"the NIC's node":    {fake("010101", "abcdef", ""), 0, "[2 4 1 3 5 0]"},
		"isolated, but far": {fake("0011", "abcd", "3"), 0, "[3 1 2 0]"},
		"a server":          {fake("00001111", "aabbccdd", "2-7"), NoNode, "[4 6 2 3 5 7 1 0]"},
		"a server's NIC":    {fake("00001111", "aabbccdd", "2-7"), 1, "[4 6 5 7 2 3 1 0]"},
	} {
		if got := fmt.Sprint(Choose(c.machine, c.nicNode)); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestTasksetSelectsAmongIsolatedCores(t *testing.T) {
	for _, c := range []struct{ affinity, usable, housekeeping []int }{
		{[]int{0}, []int{0, 1, 2, 3}, []int{0}},
		{[]int{0, 2}, []int{0, 2}, []int{0}},
		{[]int{2, 3}, []int{2, 3}, []int{2, 3}},
	} {
		var mask unix.CPUSet
		for _, id := range c.affinity {
			mask.Set(id)
		}
		m := fake("0000", "abcd", "1-3").within(&mask)
		if !slices.Equal(m.IDs(), c.usable) ||
			!slices.Equal(m.Housekeeping().IDs(), c.housekeeping) {
			t.Errorf("%+v: got %v and %v", c, m.IDs(), m.Housekeeping().IDs())
		}
	}
}

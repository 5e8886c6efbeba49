//go:build system || long

package doctor

import "testing"

func TestCoresAndKernelsOfServers(t *testing.T) {
	siblings := func(list string) func(*machine, *Need) {
		return write(cpu2+"/topology/thread_siblings_list", list+"\n")
	}
	for _, c := range []finding{
		{"a core beyond the affinity", func(m *machine, _ *Need) {
			m.inherited = []int{0, 1}
		}, "core 2 isolation", Green, "isolated", ""},
		{"cores that tuned has partitioned", func(m *machine, _ *Need) {
			m.files[cpuDir+"isolated"] = "\n"
			m.isolated = []int{2, 3}
		}, "core 2 isolation", Green, "isolated", ""},
		{"the sibling is CPU 0", siblings("0,2"), "core 2 hyper-thread", Yellow, "with 0",
			"choose a core"},
		{"the sibling has a loop", siblings("2-3"), "core 2 hyper-thread", Yellow, "with 3",
			"choose a core"},
		{"two free siblings", siblings("2,6-7"), "core 2 hyper-thread", Yellow, "with 6-7",
			"cpu6/online; echo 0 > " + cpuDir + "cpu7/online"},
		{"no busy polling in the kernel", func(m *machine, n *Need) {
			m.lacksBusyPoll = true
			n.NICs[0].BusyPoll = true
		}, "eth1 busy polling", Yellow, "SO_PREFER_BUSY_POLL", "off"},
	} {
		t.Run(c.name, c.check)
	}
}

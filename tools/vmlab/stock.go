package main

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"wirepaxos/internal/sys"
	"wirepaxos/tools/vmlab/internal/script"
)

// stockKernels are the kernels of Debian's releases, oldest first.
var stockKernels = []struct{ version, suite string }{
	{"5.10", "bullseye"}, {"6.1", "bookworm"}, {"6.12", "trixie"},
}

// stockModules are what a stock kernel needs for its disk and for a lab, unless it is built in.
var stockModules = []string{
	"drivers/virtio/virtio", "drivers/virtio/virtio_ring", "drivers/virtio/virtio_pci_modern_dev",
	"drivers/virtio/virtio_pci_legacy_dev", "drivers/virtio/virtio_pci",
	"drivers/block/virtio_blk", "drivers/net/veth", "net/sched/sch_ingress", "net/sched/cls_bpf",
	"net/llc/llc", "net/802/stp", "net/bridge/bridge",
}

// shape is the processors and memory of a guest.
type shape struct {
	qemu   string // arguments
	kernel string // parameters
}

// shapes are the values of -shape. In a server, cores 2n and 2n+1 are siblings.
var shapes = map[string]shape{
	"small":  {qemu: fmt.Sprintf("-smp %d -m 2048", cores)},
	"triple": {qemu: "-smp 3 -m 2048"}, // the README pins its loops to core 2
	"server": {kernel: "isolcpus=2-7", qemu: "-smp 8,sockets=2,cores=2,threads=2 -m 4096 " +
		"-global max-x86_64-cpu.vendor=GenuineIntel " + // QEMU emulates no siblings for AMD
		"-object memory-backend-ram,id=m0,size=2G -numa node,memdev=m0,cpus=0-3 " +
		"-object memory-backend-ram,id=m1,size=2G -numa node,memdev=m1,cpus=4-7"},
}

// stockLabs returns a guest for each kernel of -kernel in each shape of -shape.
func (o *options) stockLabs() (labs []*lab, err error) {
	versions := ""
	for _, k := range stockKernels {
		versions += k.version + ", "
		if o.kernel != k.version && o.kernel != "all" && o.kernel != "oldest" {
			continue
		}
		for name := range strings.SplitSeq(o.shape, ",") {
			if _, ok := shapes[name]; !ok {
				return nil, fmt.Errorf("-shape %s: want %s", name,
					strings.Join(slices.Sorted(maps.Keys(shapes)), " or "))
			}
			labs = append(labs, &lab{name: "vmlab_" + k.suite, suite: k.suite, shape: name,
				version: k.version, flavour: "-cloud-amd64", modules: stockModules})
		}
	}
	if len(labs) == 0 {
		return nil, fmt.Errorf("-kernel %s: want %sall or oldest", o.kernel, versions)
	}
	return labs, nil
}

// stockSteps returns what a guest with a stock kernel does.
func stockSteps() []script.Step {
	product := func(name, title, test string) script.Step {
		s := packageStep(name, title, "./tools/vmlab/internal/nictest", "^"+test+"$")
		s.Env, s.MaySkip = []string{"WIREPAXOS_PROGRAM=/bin/wirepaxos",
			"WIREPAXOS_DISK=" + script.Disk}, false
		return s
	}
	recipe := product("readme", "the README's lines on a veth, and a replica that does not poll "+
		"leaves nothing deferred", "TestStockREADME")
	recipe.Env = append(recipe.Env, readme)
	recipe.Since = "5.11" // SO_PREFER_BUSY_POLL
	return []script.Step{
		product("doctor", "doctor tries a port, and sees a bound queue", "TestStockDoctor"),
		packageStep("afxdp", "the conformance suite of all ports, and a link that goes away",
			"./dataplane/afxdp",
			"^Test(Conformance|Unplugged|PinsNeedCapBPF|LimitOnMaps|KickWakesAnyKernel|"+
				"ProbesOfTheKernel)$"),
		packageStep("udp", "the conformance suite", "./dataplane/udp", "^TestConformance$"),
		packageStep("mem", "the conformance suite", "./dataplane/mem", "^TestConformance"),
		recipe,
		product("demo", "the demo over AF_XDP, with a killed leader", "TestStockDemo"),
		product("store", "a store of three over UDP, with logs on ext4, killed and restarted",
			"TestStockStore"),
	}
}

// able returns the steps that the lab's stock kernel can do.
func (l *lab) able(steps []script.Step) []script.Step {
	return slices.DeleteFunc(slices.Clone(steps),
		func(s script.Step) bool { return sys.OlderThan(l.version, s.Since) })
}

// packageStep returns a step that runs tests of a package. They may skip what the kernel lacks.
func packageStep(name, title, folder, pattern string) script.Step {
	return script.Step{Name: name, Title: title, TimeoutS: stepTimeS,
		Package: folder, MaySkip: true,
		Commands: [][]string{{"/bin/" + path.Base(folder), "-test.v", "-test.run", pattern}}}
}

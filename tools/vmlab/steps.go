package main

import (
	"fmt"

	"wirepaxos/tools/vmlab/internal/script"
)

// stepTimeS is the longest time for a step, many times what it takes on an idle machine.
const stepTimeS = 340

// nicStep returns a step that runs tests of nictest on some NICs.
func nicStep(nics, name, title, pattern string, env ...string) script.Step {
	return script.Step{
		Name: name, Title: title, TimeoutS: stepTimeS, Package: "./tools/vmlab/internal/nictest",
		Commands: [][]string{{"/bin/nictest", "-test.v", "-test.failfast", "-test.run",
			"^(" + pattern + ")$",
			"-test.timeout", fmt.Sprintf("%ds", stepTimeS-5)}},
		Env: append([]string{"WIREPAXOS_NICS=" + nics}, env...),
	}
}

const readme = "WIREPAXOS_README=/etc/README.md"

// unchangedStep returns the step that compares a NIC before and after its use.
func unchangedStep(nic, driver string) script.Step {
	return nicStep(nic, "unchanged-"+driver,
		"after `nic restore`, ethtool and ip link show what they showed before", "TestNICIsAsItWas",
		readme)
}

var vmxnet3Step = unchangedStep("vmxnet3-1", "vmxnet3")

// labOf returns the guest that does one of allSteps.
func labOf(s *script.Step) *lab {
	switch {
	case s.Name == vmxnet3Step.Name:
		return vmxnet3Lab
	case s.IGB:
		return igbLab
	}
	return virtioLab
}

// allSteps returns what the guest does.
func allSteps() []script.Step {
	const wire, hub, pair = "wire0,wire1", "hub0,hub1", "pair0,pair1"
	const plain = "WIREPAXOS_PLAIN_NICS=plain0=iommu_platform+queue_reset,unmapped0=iommu_platform,noreset0=queue_reset"
	const program = "WIREPAXOS_PROGRAM=/bin/wirepaxos"
	steps := []script.Step{
		nicStep(wire, "conformance", "the conformance suite of all ports, on zero-copy sockets",
			"TestConformance"),
		nicStep(wire, "echo",
			"20,000 frames of every length through the host's wire and back, none lost",
			"TestEcho"),
		nicStep(hub, "rate", "frames a second, copy and zero-copy in turn", "TestRate"),
	}
	for i, r := range clusterRuns() {
		steps = append(steps, r.step(i))
	}
	queues := nicStep(pair, "queues",
		"64 UDP flows on the two queues of one NIC, none lost; and a queue taken away",
		"TestQueues|TestNICQueues",
		program)
	queues.Taps = true
	steps = append(steps,
		nicStep(hub, "hugepages", "the UMEM in hugepages, cells of both sizes", "TestHugepages"),
		nicStep(hub, "tails", "long packets and tails, in copy mode: the driver has no other for them",
			"TestTails"),
		nicStep(hub, "pinned", "a loop on the isolated core", "TestPinned"),
		nicStep(hub,
			"quiet", "the system calls of a replica's loop under load", "TestQuiet", program),
		nicStep(hub, "busypoll", "zero-copy sockets do not busy-poll a driver that would stall, and "+
			"the README's lines say so", "TestBusyPoll|TestREADMEWithoutPolling", program, readme),
		nicStep(hub, "auto", "mode auto avoids the zero-copy of the virtio_net module, and the "+
			"README's lines busy-poll", "TestAutoAvoidsTheBug|TestREADMEInCopyMode", program,
			readme),
		queues,
		nicStep(wire, "queue", "a queue that does not exist is refused", "TestQueueThatDoesNotExist"),
		nicStep(wire, "plain",
			"a NIC without zero-copy: refused with what is missing, or copy and told so",
			"TestPlainNIC", plain),
		nicStep(hub, "mtu", "the advised MTU has zero-copy", "TestAdvisedMTU"),
		nicStep(hub, "reopen", "a queue comes back after its socket is closed, in both modes",
			"TestReopen"),
		nicStep(hub, "life",
			"a NIC that is set down and up, and one that is taken from its driver, under zero-copy sockets",
			"TestLinkDown|TestUnplugged"),
		nicStep(hub, "tools", "wirepaxos doctor, and nic list, tune, steer and restore",
			"TestDoctor|TestNICList|TestNICTune", program, plain),
		unchangedStep("hub0", "virtio_net"),
	)
	return append(steps, igbSteps()...)
}

// igbSteps returns what the guests with Intel's and VMware's NICs do.
func igbSteps() []script.Step {
	const igb = "igb-1,igb-2,igb-3,igb-4"
	steps := []script.Step{
		nicStep(igb, "igb-readme", "the README's lines busy-poll igb in zero-copy mode, also "+
			"after the links went down and up", "TestREADME", readme),
		nicStep(igb, "igb-retune", "a replica ends the deferral of `nic tune` unless it polls",
			"TestRetune", readme),
		nicStep("e1000e-1,e1000e-2", "igb-napi",
			"busy polling goes on after e1000e has got a new NAPI id", "TestNewNAPI"),
		nicStep(igb, "igb", "replicas and a client in zero-copy mode on igb with four queues and "+
			"no tuning, with their kicks counted", "TestUntuned", readme),
		nicStep(igb, "igb-udp4", "the same over udp4, which the NIC spreads over its queues",
			"TestUntunedOverUDP4", readme),
		nicStep(igb, "igb-stopped", "a machine answers pings while its replica is stopped, and "+
			"the RX ring never fills", "TestStoppedReplica", readme),
		nicStep("igb-1,igb-2", "igb-counters", "a result names the packets that an overflowing "+
			"ring has lost", "TestOverflowingRingIsReported|TestCountersOfTheDriverRise", readme),
		nicStep("igb-1,igb-2", "igb-udp", "a UDP socket busy-polls igb", "TestUDPBusyPolls",
			readme),
		unchangedStep("igb-1", "igb"),
		unchangedStep("e1000e-1", "e1000e"),
		vmxnet3Step,
	}
	for i := range steps {
		steps[i].IGB = true
	}
	return steps
}

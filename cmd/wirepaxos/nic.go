package main

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"wirepaxos/cmd/internal/usage"
	"wirepaxos/dataplane"
	"wirepaxos/dataplane/nic"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/host"
)

func newNIC() *cobra.Command {
	c := &cobra.Command{
		Use:   "nic",
		Short: "Show network interfaces, and set one up for roles",
		Long: `A NIC stays a Linux interface: roles use queues of it, and all other traffic goes to the kernel.

All commands but list need root, print each change before they make it, and refuse an interface
whose default route the machine or your ssh connection uses, unless --force is given. --dry-run only
prints. No change survives a reboot.`,
		Example: `  wirepaxos nic list
  wirepaxos nic tune eth1 --loop-queue 0 --loop-cores 2 --busy-poll
  wirepaxos nic steer eth1 --ethertype 0x88B5 --queue 1
  wirepaxos nic restore eth1`,
	}
	c.AddCommand(newNICList(), newNICSteer(), newNICTune(), newNICRestore(), newNICAttach(),
		newNICDetach())
	return c
}

// nicCommand returns a command that changes one interface.
func nicCommand(c *cobra.Command, do func(o nic.Options, name string) error) *cobra.Command {
	o := nic.Options{Dirs: nic.DefaultDirs()}
	o.Logf = func(format string, args ...any) { fmt.Printf(format+"\n", args...) }
	c.Use += " INTERFACE"
	c.Args = cobra.ExactArgs(1)
	c.RunE = func(_ *cobra.Command, args []string) error {
		err := do(o, args[0])
		if errors.Is(err, nic.ErrPartly) {
			return control.Failed("%w", err)
		}
		return err
	}
	f := c.Flags()
	f.BoolVar(&o.Force, "force", false, "change an interface that carries the default route")
	f.BoolVar(&o.DryRun, "dry-run", false, "print the changes without making them")
	return c
}

func newNICAttach() *cobra.Command {
	var replace bool
	var user string
	c := nicCommand(&cobra.Command{
		Use: "attach", Short: "Keep our XDP program attached while no role runs",
		Long: `Without this command the first role on an interface attaches the XDP program, and the kernel
detaches it when the last one ends. Some NICs reset their link each time.

attach pins the program and its maps in a bpffs on /run/wirepaxos/bpf. Roles that start later use
them. While no role runs, all packets go to the kernel.

--user gives the pins to a user. Roles of that user need no capability but CAP_NET_RAW.` +
			usage.More + `If the interface is unplugged, run the command again for the new interface.

An interface can have only one XDP program. There is also a conflict if this
interface belongs to a bond or VLAN interface that has an XDP program. In that
case, run the nodes on the bond or VLAN interface, or detach its program.`,
		Example: "  wirepaxos nic attach eth1 --user wirepaxos\n  wirepaxos nic attach eth1 --replace --dry-run",
	}, func(o nic.Options, name string) error {
		o.Replace, o.User = replace, user
		return nic.Attach(o, name)
	})
	c.Flags().BoolVar(&replace, "replace", false,
		"replace another XDP program; detach does not restore it")
	c.Flags().StringVar(&user, "user", "", "user whose roles may bind queues with CAP_NET_RAW alone")
	return c
}

func newNICDetach() *cobra.Command {
	return nicCommand(&cobra.Command{
		Use: "detach", Short: "Undo attach",
		Long: `Removes the pins of the interface, and those of interfaces that are gone. The program is detached
when the last role ends. If it is gone, detach turns LRO and hardware GRO on again, where a role or
attach has turned them off.`,
		Example: "  wirepaxos nic detach eth1",
	}, nic.Detach)
}

func newNICRestore() *cobra.Command {
	return nicCommand(&cobra.Command{
		Use: "restore", Short: "Undo steer and tune",
		Long: `Puts every setting back that steer or tune changed, the last change first. It also works after a
crash of those commands. Once no XDP program is attached, it also turns LRO and hardware GRO on
again, if a role or attach has turned them off.`,
		Example: "  wirepaxos nic restore eth1 --dry-run",
	}, nic.Restore)
}

func newNICSteer() *cobra.Command {
	var r nic.Rule
	var by, config string
	c := nicCommand(&cobra.Command{
		Use: "steer", Short: "Make each node's frames arrive on its queue",
		Long: `A frame that arrives on another queue than its node's takes a slow path through the
kernel (nic.md, "Several queues"). Most NICs deliver raw Ethernet frames on queue 0, and spread IP
packets over all queues by a hash.

steer adds an ntuple rule, as ethtool -N does: for raw Ethernet frames by EtherType, for UDP by
destination port. With --config it makes the rules for all nodes and groups on the interface. If the
NIC has no such rules, --by rss sends all IP packets to one queue; raw Ethernet then works only on
queue 0.` + usage.More +
			`--config takes the nodes that have the interface's MAC or one of its IP addresses, with the
queues and settings of the file. Nodes that share a NIC need link = "udp4" and a port for each.
Otherwise no rule can tell their frames apart: the node with the lowest queue receives all, and
forwards them through shared memory.

An Intel X710 spreads raw Ethernet like IP, and --by rss steers both.`,
		Example: `  wirepaxos nic steer eth1 --config cluster.toml
  wirepaxos nic steer eth1 --ethertype 0x88B5 --queue 1
  wirepaxos nic steer eth1 --udp-port 7000 --queue 2
  wirepaxos nic steer eth1 --udp-port 7000 --queue 0 --by rss`,
	}, func(o nic.Options, name string) error {
		if config != "" {
			return steerNodes(o, name, config, by)
		}
		return nic.Steer(o, name, r, by)
	})
	f := c.Flags()
	f.StringVarP(&config, "config", "f", "", "cluster file whose nodes on this interface get rules")
	f.Func("ethertype", "`TYPE` of raw Ethernet frames; the cluster file's default is 0x88B5",
		func(text string) error {
			n, err := strconv.ParseUint(usage.Decimal(text), 0, 16)
			r.EtherType = uint16(n)
			if err != nil {
				return errors.New("want a number like 0x88B5")
			}
			return nil
		})
	f.Func("ip", "destination `ADDRESS` of UDP packets; any if not given",
		func(text string) (err error) {
			r.IP, err = netip.ParseAddr(text)
			if err != nil {
				return errors.New("want an IPv4 address")
			}
			return nil
		})
	f.Uint16Var(&r.UDPPort, "udp-port", 0, "destination port of UDP packets")
	f.Uint16Var(&r.VLAN, "vlan", 0, "802.1Q tag of the packets")
	f.IntVar(&r.Queue, "queue", 0, "destination queue")
	f.StringVar(&by, "by", nic.SteerAuto,
		"ntuple, rss, or auto: ntuple, and rss if the NIC has no rules for these packets")
	for _, flag := range []string{"ethertype", "udp-port", "ip", "vlan", "queue"} {
		c.MarkFlagsMutuallyExclusive("config", flag)
	}
	return c
}

// steerNodes makes the rules for the nodes of a cluster file.
func steerNodes(o nic.Options, name, config, by string) error {
	f, err := loadFile(config)
	if err != nil {
		return err
	}
	rules, notes, err := host.SteeringRules(f, name)
	if err != nil {
		return err
	}
	for _, note := range notes {
		warn("%s: %s", name, note)
	}
	return nic.SteerAll(o, name, rules, by)
}

const tuneDetails = `--busy-poll defers interrupts only if a loop can poll the queue, and otherwise
says why not. It adds queues if the driver needs more for that. A node decides again whether it
polls when the link comes back.

An IRQ that was bound to the cores of --loop-cores alone goes to the
non-isolated cores, if possible on the NIC's NUMA node.

--loop-queue leaves the first entry of the RSS table, in case the NIC looks raw
frames up there. i40e and iavf spread raw frames like IP packets, so there all
traffic goes to the node's queue. If the table was the driver's default, "nic
restore" gives it back as the kernel's default. On igb that is the same even
spread in another order.

Attaching the XDP program resets the coalescing of i40e and the RSS table of ixgbe. The node, and
"nic attach", set the values of "nic tune" and "nic steer" again. Adaptive coalescing, an even table
and the value from before the tuning count as a reset. Any other value was set by hand, and stays.
ixgbe, ena and bnxt_en may also move their interrupts back. The node, and "nic attach", move them
off the cores of --loop-cores again.`

func newNICTune() *cobra.Command {
	var t nic.Tuning
	var busyPoll string
	c := nicCommand(&cobra.Command{
		Use: "tune", Short: "Set an interface up for poll loops",
		Long: `Sets the queues, rings and interrupts of an interface for poll loops, until
"wirepaxos nic restore" or a reboot. It changes only what is asked for. Settings that the driver does not have are skipped. Most drivers
refuse another number of queues while a role holds one.` + usage.More + tuneDetails,
		Example: `  wirepaxos nic tune eth1 --loop-queue 0 --loop-cores 2 --coalesce-usecs 0 \
      --busy-poll
  wirepaxos nic tune eth1 --busy-poll --queue 1 --loop-cores 2,3
  wirepaxos nic tune eth1 --busy-poll=off
  wirepaxos nic tune eth1 --rx-ring 4096 --tx-ring 4096 --dry-run`,
	}, func(o nic.Options, name string) error {
		if err := tuneForPolling(&t, busyPoll); err != nil {
			return err
		}
		return nic.Tune(o, name, t)
	})
	c.Args = func(c *cobra.Command, args []string) error {
		if len(args) == 2 && c.Flags().Changed("busy-poll") {
			return errors.New("name one interface; a value for --busy-poll needs an equals sign " +
				"here, as in --busy-poll=off")
		}
		return cobra.ExactArgs(1)(c, args)
	}
	addTuningFlags(c.Flags(), &t, &busyPoll)
	usage.GroupFlags(c, "Common", "loop-queue loop-cores coalesce-usecs busy-poll dry-run force")
	usage.GroupFlags(c, "Interrupt deferral", "queue defer-hard-irqs gro-flush-timeout")
	usage.GroupFlags(c, "Queues and offloads", "queues rx-ring tx-ring keep-vlan-tags")
	return c
}

// tuneForPolling applies the value of --busy-poll. It takes the words of a role's flag, since both
// read one environment variable.
func tuneForPolling(t *nic.Tuning, value string) error {
	on, err := strconv.ParseBool(value)
	switch {
	case value == "":
	case on || value == string(cluster.BusyPollPrefer) || value == "on":
		t.BusyPolling()
	case err != nil && value != string(cluster.BusyPollOff):
		return fmt.Errorf("--busy-poll=%s: want prefer, which is the default, or off", value)
	case t.DeferHardIRQs == nil && t.GroFlushTimeout == nil:
		t.DeferHardIRQs = new(uint32(0))
		t.GroFlushTimeout = new(time.Duration(0))
	}
	return nil
}

func addTuningFlags(f *pflag.FlagSet, t *nic.Tuning, busyPoll *string) {
	number := func(name string, value **uint32, usage string) {
		f.Func(name, usage, func(text string) error {
			n, err := strconv.ParseUint(text, 10, 32)
			*value = new(uint32(n))
			if err != nil {
				return errors.New("want a number")
			}
			return nil
		})
	}
	number("queues", &t.Queues, "`NUMBER` of queues that both receive and send")
	number("rx-ring", &t.RxRing, "`DESCRIPTORS` of a receive ring")
	number("tx-ring", &t.TxRing, "`DESCRIPTORS` of a transmit ring")
	number("coalesce-usecs", &t.CoalesceUsecs, "`MICROSECONDS` that an interrupt waits for more "+
		"packets, in both directions; turns adaptive coalescing off")
	f.BoolFunc("busy-poll", "defer interrupts for busy polling, by default with --defer-hard-irqs 2 "+
		"--gro-flush-timeout 200us; --busy-poll=off ends a deferral", func(text string) error {
		*busyPoll = text
		return nil
	})
	number("loop-queue", &t.LoopQueue, "`QUEUE` of a loop over raw Ethernet, usually 0: IP traffic "+
		"goes to the other queues, and only this one is deferred")
	number("queue", &t.Queue, "defer interrupts only on this `QUEUE`, the loop's; without it and "+
		"--loop-queue, on all")
	number("defer-hard-irqs", &t.DeferHardIRQs, "`NUMBER` of empty polls before interrupts are "+
		"enabled again (napi_defer_hard_irqs)")
	f.Func("gro-flush-timeout", "`DURATION` for which interrupts are deferred (gro_flush_timeout)",
		func(text string) error {
			d, err := time.ParseDuration(text)
			t.GroFlushTimeout = &d
			return err
		})
	f.BoolVar(&t.KeepTags, "keep-vlan-tags", false,
		"keep the NIC from removing VLAN tags, and from dropping packets whose tag no VLAN "+
			"interface has (rx-vlan-offload off, rx-vlan-filter off)")
	f.Func("loop-cores", "`CORES` of loops, like 2,3 or 2-5, that the NIC shall not interrupt",
		func(text string) (err error) {
			t.LoopCores, err = dataplane.ParseCores(text)
			if err != nil {
				return fmt.Errorf("%w: want numbers and ranges, like 0-3,8", err)
			}
			return nil
		})
}

package main

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"wirepaxos/bench/rig"
)

// addCluster adds the flags that fill a rig.Config. The values that it has are their defaults.
func addCluster(f *pflag.FlagSet, c *rig.Config) {
	addFrames(f, c)
	addLayout(f, &c.Layout)
	addMulticast(f, &c.Multicast)
	f.IntVar(&c.Acceptors, "acceptors", c.Acceptors, "number of acceptors; each replica is one")
	f.IntVar(&c.Proposers, "proposers", c.Proposers,
		"number of proposers; each replica is one, others run apart")
	f.IntVar(&c.Learners, "learners", c.Learners,
		"number of learners; each replica is one, others run apart")
}

// addFrames adds the flags that say how messages travel.
func addFrames(f *pflag.FlagSet, c *rig.Config) {
	f.StringVar((*string)(&c.Link), "link", string(c.Link),
		"link layer under AF_XDP: ethernet or udp4")
	f.StringVar((*string)(&c.Batch), "batch", string(c.Batch), "instance: values of a burst share "+
		"an instance; frame: one value an instance; off: and one message a frame")
	f.BoolVar(&c.Sealed, "sealed", false,
		"authenticate all frames between processes with a new key")
	f.BoolVar(&c.Encrypted, "encrypted", false, "as --sealed, and encrypt the frames too")
}

func addLayout(f *pflag.FlagSet, layout *string) {
	f.StringVar(layout, "layout", *layout, "replicas: each has all roles and a process; packed, "+
		"proposers-apart, process-per-role, shared-nic; auto: by the number of cores")
}

// addGroups adds the flag for several groups.
func addGroups(f *pflag.FlagSet, c *rig.Config) {
	f.IntVar(&c.Groups, "groups", c.Groups,
		"number of groups: each process runs all of them, each "+
			"on a loop with a queue, a UDP port and a core of its own")
}

// addLoops adds the flags about loops and timers.
func addLoops(f *pflag.FlagSet, c *rig.Config) {
	addIdle(f, (*string)(&c.Idle))
	addNice(f, &c.Nice)
	f.DurationVar(&c.LeaderTimeout, "leader-timeout", c.LeaderTimeout,
		"election timeout")
	f.DurationVar(&c.Heartbeat, "heartbeat", c.Heartbeat, "interval of the leader's heartbeats")
}

func addIdle(f *pflag.FlagSet, idle *string) {
	f.StringVar(idle, "idle", "auto", "idle strategy: spin, yield, backoff, block, auto")
}

// addFaults adds the flags of the lab's switch.
func addFaults(f *pflag.FlagSet, c *rig.Config) {
	f.Float64Var(&c.Drop, "drop", 0, "rate of frames that the lab's switch drops, 0 to 1")
	f.Float64Var(&c.Duplicate, "dup", 0, "rate of frames that the lab's switch sends twice, 0 to 1")
}

// addPath adds the flags of the emulated links.
func addPath(f *pflag.FlagSet, c *rig.Config) {
	f.DurationVar(&c.Path.RTT, "rtt", 0, "round trip between any two hosts, up to 1s")
	f.Func("link-rate", "`rate` of each host's link in each direction, such as 100Mbit or 1Gbit",
		func(text string) (err error) {
			c.Path.Rate, err = parseBitRate(text)
			return err
		})
	f.Func("link-queue", "`depth` of the queue at that rate: shallow (64 KiB, the default) or deep "+
		"(200 ms more)", func(text string) error {
		c.Path.Deep = text == "deep"
		if !c.Path.Deep && text != "shallow" {
			return errors.New("want shallow or deep")
		}
		return nil
	})
	f.IntVar(&c.Path.MTU, "path-mtu", 0, "longer packets vanish between the hosts, without ICMP")
	f.IntVar(&c.PathNode, "link-node", 0,
		"only the host of this node has --rtt, --link-rate and --path-mtu (default: all)")
}

// parseBitRate returns the bits a second of a text such as "2.5Gbit".
func parseBitRate(text string) (int64, error) {
	for unit, factor := range map[string]float64{"kbit": 1e3, "mbit": 1e6, "gbit": 1e9} {
		number, ok := strings.CutSuffix(strings.TrimSuffix(strings.ToLower(text), "/s"), unit)
		n, err := strconv.ParseFloat(number, 64)
		if ok && err == nil && n*factor >= 1e5 && n*factor <= 1e11 {
			return int64(n * factor), nil
		}
	}
	return 0, errors.New("want 100kbit to 100Gbit, such as 20Mbit")
}

// addStorage adds the flags for the acceptors' storage.
func addStorage(f *pflag.FlagSet, c *rig.Config) {
	f.StringVar((*string)(&c.Storage), "storage", string(c.Storage),
		"where acceptors keep their promises: memory, or wal: a log on disk")
	f.StringVar(&c.StateDir, "state-dir", "",
		"directory for the logs of --storage wal, which stay there (default: a temporary one)")
	f.DurationVar(&c.WriteTime, "write-time", 0,
		"emulate a slow disk: each write to a log takes this long, and is not synced")
}

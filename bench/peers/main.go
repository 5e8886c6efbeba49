package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
)

const usageText = `wirepaxos-peers measures other replication libraries under the load of wirepaxos'
bench. "wirepaxos bench peers" runs it in turn with wirepaxos.

  wirepaxos-peers list           the systems and their versions, as JSON
  wirepaxos-peers NAME [flags]   one run, as JSON: etcd, hashicorp, dragonboat or libpaxos, whose
                                 sample programs must be on PATH

`

func main() { os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)) }

// run returns the exit status: 0 done, 1 the run failed or is invalid, 2 there was no run.
func run(args []string, in io.Reader, out, complaints io.Writer) int {
	err := dispatch(args, in, out, complaints)
	if err == nil || errors.Is(err, flag.ErrHelp) {
		return 0
	}
	fmt.Fprintf(complaints, "wirepaxos-peers: %v\n", err)
	if errors.As(err, new(failure)) {
		return 1
	}
	return 2
}

// failure is an error of a run that took place.
type failure struct{ error }

func dispatch(args []string, in io.Reader, out, complaints io.Writer) error {
	if len(args) == 0 {
		return fmt.Errorf("name a peer: wirepaxos-peers list shows them")
	}
	switch args[0] {
	case "-h", "-help", "--help", "help":
		fmt.Fprint(out, usageText)
		newFlags(&runConfig{}, out).PrintDefaults()
		return nil
	case "list":
		return writeJSON(out, listPeers())
	case "node":
		return runNode(in, out)
	}
	var cfg runConfig
	flags := newFlags(&cfg, complaints)
	if err := flags.Parse(args[1:]); err != nil {
		return err
	}
	if err := cfg.check(flags.Args()); err != nil {
		return err
	}
	return runPeer(args[0], &cfg, out)
}

func newFlags(cfg *runConfig, out io.Writer) *flag.FlagSet {
	flags := flag.NewFlagSet("wirepaxos-peers", flag.ContinueOnError)
	flags.SetOutput(out)
	flags.IntVar(&cfg.Outstanding, "outstanding", 1, "values outstanding at once")
	flags.Float64Var(&cfg.Rate, "rate", 0, "values/s of an open loop, up to --outstanding at once")
	flags.IntVar(&cfg.Size, "size", 64, "bytes of a value")
	flags.DurationVar(&cfg.Duration, "duration", 2*time.Second, "length of the measurement")
	flags.DurationVar(&cfg.Warmup, "warmup", 500*time.Millisecond, "length of the load before it")
	flags.IntVar(&cfg.mtu, "mtu", 0,
		"run in network namespaces, over links with this MTU; needs root (default: on the loopback)")
	flags.BoolVar(&cfg.segmented, "segmented", false,
		"with --mtu, cut TCP's batches into packets of the MTU")
	flags.Func("links", "emulated links, as the `JSON` that wirepaxos bench links passes; needs root",
		func(text string) error {
			cfg.mtu = cmp.Or(cfg.mtu, netlab.DefaultMTU)
			return json.Unmarshal([]byte(text), &cfg.links)
		})
	flags.BoolVar(&cfg.durable, "durable", false, "write what is promised to a disk")
	flags.BoolVar(&cfg.encrypted, "encrypted", false, "mutual TLS on every connection")
	flags.IntVar(&cfg.nodes, "acceptors", 3, "number of replicas")
	flags.StringVar(&cfg.dir, "dir", "",
		"parent of the nodes' directories (default: /dev/shm; with --durable $TMPDIR or /tmp)")
	return flags
}

// check validates the flags and fills in defaults.
func (c *runConfig) check(rest []string) error {
	switch {
	case len(rest) > 0:
		return fmt.Errorf("%q is not a flag: wirepaxos-peers --help lists them", rest[0])
	case c.Outstanding < 1 || c.Outstanding > maxOutstanding:
		return fmt.Errorf("--outstanding %d: want 1 to %d", c.Outstanding, maxOutstanding)
	case c.nodes < 3 || c.nodes > paxos.MaxAcceptors:
		return fmt.Errorf("--acceptors %d: want 3 to %d", c.nodes, paxos.MaxAcceptors)
	case c.Rate != 0 && bench.CheckArrivals(c.Rate, bench.ArrivalsPoisson) != nil:
		return fmt.Errorf("--rate: %w", bench.CheckArrivals(c.Rate, bench.ArrivalsPoisson))
	case c.Size < minSize || c.Size > maxSize:
		return fmt.Errorf("--size %d: want %d to %d", c.Size, minSize, maxSize)
	case c.segmented && c.mtu == 0:
		return errors.New("--segmented needs --mtu: the loopback cuts nothing")
	case c.Duration <= 0 || c.Warmup < 0:
		return fmt.Errorf("--duration %v, --warmup %v: want positive times", c.Duration, c.Warmup)
	}
	if c.dir == "" && !c.durable {
		if info, err := os.Stat("/dev/shm"); err == nil && info.IsDir() {
			c.dir = "/dev/shm"
		}
	}
	return nil
}

// runPeer runs one peer and writes its result. A signal ends the run and removes its files.
func runPeer(name string, cfg *runConfig, out io.Writer) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	// The nodes inherit the priority, which is that of wirepaxos' roles. It may be refused to both.
	_ = dataplane.SetNice(dataplane.UsualNice)
	if name == libpaxosName {
		point, err := measureLibpaxos(ctx, cfg)
		if err != nil {
			return err
		}
		return writeJSON(out, point)
	}
	p := findLibrary(name)
	if p == nil {
		return fmt.Errorf("no peer is called %q: wirepaxos-peers list shows them", name)
	}
	point, err := measure(ctx, p, cfg)
	if err != nil {
		return failure{err}
	}
	if err := writeJSON(out, point); err != nil {
		return err
	}
	if list := point.Runs[0].Problems; len(list) > 0 {
		return failure{fmt.Errorf("%s: %s", p.title, list[0])}
	}
	return nil
}

func writeJSON(out io.Writer, v any) error {
	e := json.NewEncoder(out)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// listed is a peer in the list.
type listed struct {
	Name    string `json:"name"`
	Title   string `json:"title"`
	System  string `json:"system"`
	Missing string `json:"missing,omitempty"` // why it cannot be run here
	Memory  string `json:"memory"`
	Durable string `json:"durable"`
	TLS     bool   `json:"tls"`
}

func listPeers() (list []listed) {
	for i := range libraries {
		p := &libraries[i]
		list = append(list, listed{
			Name: p.name, Title: p.title, System: p.system(), Memory: p.memory, Durable: p.durable,
			TLS: true,
		})
	}
	return append(list, listLibpaxos())
}

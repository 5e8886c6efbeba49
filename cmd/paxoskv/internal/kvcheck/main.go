// Command kvcheck is `make kv-check`: it runs random commands on a real redis-server and on the
// store of paxoskv, and compares their replies one by one.
//
// Each data type has a file with the grammar of its commands: strings.go, and so on. A session is a
// few hundred commands on an empty store. If replies, keyspace notifications or the effects on
// WATCH differ, the session is minimized and printed. Some commands find their keys expired, but
// not yet removed (backlog.go). Others are pipelined, in transactions (pipeline.go).
//
// With -replicas, blocking clients are compared first (blocking.go). Then the commands go to
// running replicas, randomly through the event loop or a goroutine. Without redis-server, kvcheck
// says how to get it and succeeds. The exit status is 1 if replies differ.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"wirepaxos/internal/wait"
)

func main() {
	o := options{out: os.Stdout}
	flag.IntVar(&o.commands, "commands", 100_000, "how many commands to compare")
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().Unix())*1000, "of the first session; -commands 1 runs no other")
	flag.IntVar(&o.differences, "differences", 1, "how many commands may differ before it ends")
	flag.StringVar(&o.replicas, "replicas", "",
		"memory or disk: ask three running replicas, with blocking clients, in place of the store")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := check(ctx, o); errors.Is(err, errMissing) {
		fmt.Printf("skipped: %v\n", err)
	} else if err != nil {
		fmt.Fprintf(os.Stderr, "kvcheck: %v\n", err)
		os.Exit(1)
	}
}

type options struct {
	commands    int
	seed        uint64
	differences int
	replicas    string
	out         io.Writer
}

// check compares until it reaches the limit of commands or differences. It reports at most one
// difference for each command name.
func check(ctx context.Context, o options) (err error) {
	r, err := startRedis(ctx)
	if err != nil {
		return err
	}
	defer r.stop()
	servers, d := [2]server{r, &local{}}, newGenerator()
	var replica *redis
	if o.replicas != "" {
		replica, err = startReplicas(ctx, o.replicas, o.seed)
		if err != nil {
			return err
		}
		defer replica.stop()
		defer func() {
			if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
				err = replica.mix.explain(err)
			}
		}()
		servers[1] = replica
		if err := checkBlocking(r, replica, o); err != nil {
			return err
		}
	}
	begun, found, done := time.Now(), map[string]bool{}, 0
	fmt.Fprintf(o.out, "the first session has seed %d\n", o.seed)
	progress := time.NewTicker(30 * time.Second)
	defer progress.Stop()
	for seed := o.seed; done < o.commands && len(found) < o.differences; seed++ {
		differs, err := compare(servers, d.newSession(seed))
		if err != nil {
			return err
		}
		done += sessionLength
		if wait.Poll(progress.C) {
			fmt.Fprintf(o.out, "%d of %d commands\n", done, o.commands)
		}
		if differs == nil {
			continue
		}
		last := differs.commands[len(differs.commands)-1]
		name := string(last.args[0])
		if found[name] {
			continue
		}
		differs, err = shorten(servers, differs)
		if err != nil {
			return err
		}
		if differs == nil {
			fmt.Fprintf(o.out, "seed %d: %v differed once, but not again\n", seed, last)
			continue
		}
		found[name] = true
		fmt.Fprintf(o.out, "\nseed %d, %v\n", seed, differs)
	}
	fmt.Fprintf(o.out, "%d commands in %.0f s\n", done, time.Since(begun).Seconds())
	if len(found) > 0 {
		return fmt.Errorf("the replies to %d commands differ", len(found))
	}
	if replica != nil {
		return replica.mix.report(o.out, done)
	}
	return nil
}

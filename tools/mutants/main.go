// Command mutants is `make mutants`: mutation testing. It injects one bug at a time and checks that
// the simulator catches it.
//
// A mutant is a file in the directory "wrong" that describes a bug and the lines to replace. It is
// built with `go build -overlay`, so the source stays as it is, and runs seeds of its profiles
// until one fails. If none does, the mutant has survived: the simulator is missing a fault or a
// checker. A mutant whose case the simulator cannot reach names a test that must fail. The
// unchanged program must pass the seed or test that has caught a mutant.
//
// Compiling a mutant takes longer than catching it. So those that change only the bodies of
// functions are compiled together, as mutant schemata, and the linker selects one of them.
//
// The last line is "N caught, N survived". The exit status is 1 if a mutant survived, and 2 after
// any other error.
package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// folder holds the mutants. The command runs at the top of the repository.
const folder = "tools/mutants/wrong"

type options struct {
	only      string
	sample    int
	seed      string
	buildOnly bool
	workers   int
	timeout   time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.only, "only", "", "run only these mutants: names separated by commas")
	flag.IntVar(&o.sample, "sample", 0, "run only so many mutants, which -seed selects")
	flag.StringVar(&o.seed, "seed", "", "any text, such as a commit")
	flag.BoolVar(&o.buildOnly, "build", false, "only check that the mutants build")
	flag.IntVar(&o.workers, "workers", 2, "mutants to run at once")
	flag.DurationVar(&o.timeout, "timeout", 15*time.Minute,
		"longest time for a mutant and a profile; a mutant that takes longer has survived")
	flag.Parse()
	if flag.NArg() > 0 || o.workers < 1 {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	survived, err := run(ctx, o)
	if ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(2)
	}
	if survived > 0 {
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) (survived int, err error) {
	all, err := load(os.DirFS(folder))
	if err != nil {
		return 0, err
	}
	all, err = choose(all, o.only)
	if err != nil {
		return 0, err
	}
	if o.sample > 0 {
		all = sample(all, o.sample, o.seed)
	}
	dir, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	b := &bench{dir: dir, timeout: o.timeout, unchanged: filepath.Join(dir, "unchanged")}
	if err := b.share(all); err != nil {
		return 0, err
	}
	if o.buildOnly {
		err := b.check(ctx, all)
		if err == nil {
			fmt.Printf("%d mutants build\n", len(all))
		}
		return 0, err
	}
	if err := build(ctx, "-overlay", b.schemata, "-o", b.unchanged, simulator); err != nil {
		return 0, err
	}
	fmt.Printf("%d mutants, of which %d share one compilation\n", len(all), len(b.shared))
	outcomes := make([]outcome, len(all))
	err = parallel(o.workers, len(all), func(i int) (err error) {
		outcomes[i], err = b.judge(ctx, &all[i])
		if err == nil {
			fmt.Printf("%-32s %v\n", all[i].name, &outcomes[i])
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	for i, o := range outcomes {
		if o.caughtBy == "" {
			survived++
			fmt.Printf("\n%s survived: %s\n", all[i].name, all[i].what)
		}
	}
	fmt.Printf("\n%d caught, %d survived\n", len(all)-survived, survived)
	return survived, nil
}

// choose returns the mutants named in only, or all if it is empty.
func choose(all []mutant, only string) ([]mutant, error) {
	if only == "" {
		return all, nil
	}
	var chosen []mutant
	for name := range strings.SplitSeq(only, ",") {
		i := slices.IndexFunc(all, func(m mutant) bool { return m.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no mutant %q: see the names in %s", name, folder)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// sample returns n mutants, the same ones for the same seed.
func sample(all []mutant, n int, seed string) []mutant {
	all = slices.Clone(all)
	random := rand.New(rand.NewChaCha8(sha256.Sum256([]byte(seed))))
	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:min(n, len(all))]
}

// parallel calls do with 0 to n-1, on at most workers goroutines, and returns all errors.
func parallel(workers, n int, do func(i int) error) error {
	errs := make([]error, n)
	slots := make(chan struct{}, workers)
	var group sync.WaitGroup
	for i := range n {
		slots <- struct{}{}
		group.Go(func() {
			errs[i] = do(i)
			<-slots
		})
	}
	group.Wait()
	return errors.Join(errs...)
}

// Command model is `make model`: it checks the models of the protocol, in paxos/model, with spin.
//
// The rules must hold in every reachable state. Each run that breaks a rule on purpose must find a
// violation: otherwise the model would prove nothing. Without spin or a C compiler the command says
// how to get them and succeeds. The exit status is 1 if a run does not end as expected.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

func main() {
	models := flag.String("models", "paxos/model", "the folder of the models")
	large := flag.Bool("large", false, "also do the runs that take minutes")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := check(ctx, *models, *large, os.Stdout); errors.Is(err, errMissing) {
		fmt.Printf("skipped: %v\n", err)
	} else if err != nil {
		fmt.Fprintf(os.Stderr, "model: %v\n", err)
		os.Exit(1)
	}
}

var errMissing = errors.New("the model needs spin and a C compiler (on Debian: apt-get install spin gcc libc6-dev)")

// tools are the programs that a run needs.
type tools struct{ spin, compiler string }

func findTools() (t tools, err error) {
	var missing []string
	t.spin, err = exec.LookPath("spin")
	if err != nil {
		missing = append(missing, "spin")
	}
	for _, name := range []string{"gcc", "cc", "clang"} {
		t.compiler, err = exec.LookPath(name)
		if err == nil {
			break
		}
	}
	if t.compiler == "" {
		missing = append(missing, "gcc, cc or clang")
	}
	if len(missing) > 0 {
		return t, fmt.Errorf("not found: %s: %w", strings.Join(missing, "; "), errMissing)
	}
	return t, nil
}

// check does all runs and prints a line for each.
func check(ctx context.Context, models string, large bool, out io.Writer) error {
	t, err := findTools()
	if err != nil {
		return err
	}
	models, err = filepath.Abs(models)
	if err != nil {
		return err
	}
	todo := runs
	if large {
		todo = append(largeRuns[:len(largeRuns):len(largeRuns)], runs...)
	}
	begun, wrong := time.Now(), 0
	for _, r := range todo {
		f, err := t.do(ctx, models, r)
		if err == nil {
			err = f.judge(r)
		}
		verdict := "holds"
		if r.bitstate {
			verdict = "holds, some states may be missed"
		}
		if r.breaks {
			verdict = "violation found, as expected"
		}
		if err != nil {
			wrong++
			verdict = "WRONG: " + err.Error()
		}
		fmt.Fprintf(out, "%-64s %8d states  depth %4d  %5d MB  %4.1f s  %s\n", r, f.states, f.depth,
			f.memoryMB, f.elapsed.Seconds(), verdict)
	}
	fmt.Fprintf(out, "%d runs in %.0f s, %d did not end as expected\n", len(todo),
		time.Since(begun).Seconds(), wrong)
	if wrong > 0 {
		return fmt.Errorf("%d of %d runs did not end as expected", wrong, len(todo))
	}
	return nil
}

package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"wirepaxos/paxos/control"
)

// EndSignals returns the signals that end a command which belongs to its terminal.
func EndSignals() []os.Signal {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		signals = append(signals, syscall.SIGHUP)
	}
	return signals
}

// Interruptible wraps a command's function. It cancels the context on Ctrl-C, on SIGTERM, when the
// terminal closes, and when the output's reader exits, as `| head -3` does. The function then
// cleans up. A write to a broken pipe fails instead of killing the process.
func Interruptible(run func(context.Context) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, _ []string) error {
		ctx, end := context.WithCancelCause(c.Context())
		defer end(nil)
		interrupted := control.Failed("interrupted")
		signals := make(chan os.Signal, 1)
		signal.Notify(signals, EndSignals()...)
		defer signal.Stop(signals)
		// A handler, unlike signal.Ignore, is not inherited by the programs that we start.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
		go func() {
			<-signals
			end(interrupted)
		}()
		go func() {
			awaitReaderGone()
			end(interrupted)
		}()
		return run(ctx)
	}
}

// awaitReaderGone returns when the standard output is a pipe or a terminal that nobody reads any
// more.
func awaitReaderGone() {
	for {
		output := []unix.PollFd{{Fd: int32(syscall.Stdout)}} // poll always reports errors
		if _, err := unix.Poll(output, -1); !errors.Is(err, unix.EINTR) {
			return
		}
	}
}

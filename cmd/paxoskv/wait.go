package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"wirepaxos/internal/wait"
)

func newWait() *cobra.Command {
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "wait HOST:PORT [flags]",
		Short: "Wait until a replica can serve",
		Long: `Waits until the replica with this address of --http answers /readyz with 200, and
says why it does not yet. It is for scripts, and for containers without a shell.`,
		Example: "  paxoskv wait kv1.example:9464 --timeout 1m",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			_, _, err := net.SplitHostPort(args[0])
			if err != nil || strings.Contains(args[0], "/") {
				return fmt.Errorf("%q is no HOST:PORT: name that of a replica's --http", args[0])
			}
			// PID 1 in a container ignores signals for which it has no handler.
			ctx, stop := signal.NotifyContext(c.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			if timeout > 0 {
				ctx, stop = context.WithTimeout(ctx, timeout)
				defer stop()
			}
			return awaitReady(ctx, args[0])
		},
	}
	c.Flags().DurationVar(&timeout, "timeout", 0, "time after which it fails; 0: none")
	return c
}

// awaitReady polls a replica until it is ready. It logs each new reason why it is not.
func awaitReady(ctx context.Context, address string) error {
	// Bypass any proxy, and resolve the name again on each attempt.
	client := &http.Client{Timeout: 5 * time.Second,
		Transport: &http.Transport{DisableKeepAlives: true}}
	reason := "no answer"
	for {
		err := askReady(ctx, client, address)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil && err.Error() != reason {
			reason = err.Error()
			warn("waiting for %s: %s", address, reason)
		}
		if wait.Sleep(ctx, 250*time.Millisecond) != nil {
			return fmt.Errorf("%s is not ready: %s", address, reason)
		}
	}
}

func askReady(ctx context.Context, client *http.Client, address string) error {
	request, err := http.NewRequestWithContext(ctx, "GET", "http://"+address+"/readyz", nil)
	if err != nil {
		return err
	}
	answer, err := client.Do(request)
	if err != nil {
		return errors.Unwrap(err) // without the URL
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusOK {
		return nil
	}
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 500)) // the status is enough
	return fmt.Errorf("%s: %s", answer.Status, strings.Join(strings.Fields(string(text)), " "))
}

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/cmd/usage"
	"wirepaxos/paxos/control"
)

func newLabExec() *cobra.Command {
	var name string
	c := &cobra.Command{
		Use:   "exec HOST -- COMMAND [ARGUMENT...]",
		Short: "Run a command on a host of a lab",
		Args:  cobra.MinimumNArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			lab, err := netlab.Open(name)
			if err != nil {
				return err
			}
			defer lab.Close()
			program := args[1]
			if program == "wirepaxos" {
				if program, err = os.Executable(); err != nil {
					return err
				}
			}
			cmd := exec.Command(program, args[2:]...)
			cmd.Env = usage.Environ
			cmd.Stdin, cmd.Stdout, cmd.Stderr = nil, os.Stdout, os.Stderr
			signals := make(chan os.Signal, 4)
			signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
			p, err := lab.Start(args[0], cmd)
			if err != nil {
				return err
			}
			go func() {
				for s := range signals {
					p.Signal(s.(syscall.Signal))
				}
			}()
			if err := p.Wait(); err != nil {
				return control.Failed("%s on %s: %w", args[1], args[0], err)
			}
			return nil
		},
	}
	c.Flags().StringVar(&name, "name", "lab", "name of the lab")
	return c
}

func newLabStatus() *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:   "status",
		Short: "Tell of all labs on this machine",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			labs, err := netlab.List()
			if asJSON {
				return errors.Join(printJSON(labs), err)
			}
			if len(labs) == 0 {
				fmt.Println("no labs")
			}
			for _, l := range labs {
				fmt.Print(&l)
			}
			return err
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "as JSON")
	return c
}

func newLabDown() *cobra.Command {
	var name string
	var all bool
	c := &cobra.Command{
		Use:   "down",
		Short: "End what runs in a lab and remove it",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			names := []string{name}
			if all {
				names = nil
				labs, err := netlab.List()
				if err != nil {
					return err
				}
				for _, l := range labs {
					names = append(names, l.Name)
				}
			}
			var errs []error
			for _, n := range names {
				err := netlab.Down(n)
				if errors.Is(err, netlab.ErrNotFound) {
					fmt.Printf("there is no lab %s\n", n)
					err = nil
				}
				errs = append(errs, err, rig.Sweep(labDir(n)))
			}
			return errors.Join(errs...)
		},
	}
	c.Flags().StringVar(&name, "name", "lab", "name of the lab")
	c.Flags().BoolVar(&all, "all", false, "all labs on this machine")
	return c
}

func newLabServe() *cobra.Command {
	var name string
	c := &cobra.Command{
		Use:    "serve",
		Short:  "Delay the frames of a lab that was left by `lab up --late`",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			ctx, stop := signal.NotifyContext(c.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			return netlab.Serve(ctx, name)
		},
	}
	c.Flags().StringVar(&name, "name", "lab", "name of the lab")
	return c
}

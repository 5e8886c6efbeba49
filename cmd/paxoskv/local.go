package main

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"wirepaxos/cmd/internal/admin"
	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/cmd/paxoskv/internal/local"
	"wirepaxos/internal/logs"
)

const localText = `Runs three replicas, a process each, on three consecutive ports. Clients may use any
of them. A replica that dies or cannot start is started again, while the others
go on. Ctrl-C ends all of them.

Each replica is a Sentinel too, on its port and on one for nothing else.

The data stays in the state directory, and the next start goes on with it.

With --background the command returns as soon as the replicas accept commands.
--stop, with the same --port or --state-dir, ends them and waits for that.` + usage.More +
	`For scripts, --json FILE lists each replica's id, addr, sentinel and latest pid,
and whether it is running.

For large values, see store-reference.md, "Limits".`

func newLocal() *cobra.Command {
	o := local.Config{Out: logs.Stderr}
	var background, stop bool
	c := &cobra.Command{
		Use:   "local",
		Short: "Run three replicas on this machine, and restart those that die",
		Long:  localText,
		Args:  cobra.NoArgs,
		Example: `  paxoskv local
  paxoskv local --port 6379 --background
  paxoskv local --port 6379 --stop
  paxoskv local --host 0.0.0.0 --password-file secret`,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if stop {
				return stopLocal(o)
			}
			o.Program, err = os.Executable()
			if err != nil {
				return err
			}
			if background {
				return runInBackground(o.Program)
			}
			if o.StateDir == "" {
				o.StateDir, err = defaultState(o.Port, o.Forget)
				if err != nil {
					return err
				}
			}
			logs.Detach()
			ctx, stop := signal.NotifyContext(c.Context(), cli.EndSignals()...)
			defer stop()
			return local.Serve(ctx, o, func(serving []local.Replica) {
				if !c.Flags().Changed("background") {
					printLocal(o, serving, "Ctrl-C")
					return
				}
				printLocal(o, serving, "`"+stopCommand(c, o)+"`")
				leaveTerminal() // runInBackground waits for EOF on the output
			})
		},
	}
	f := c.Flags()
	f.IntVar(&o.Port, "port", 7001, "port of the first replica")
	f.StringVar(&o.Host, "host", "127.0.0.1",
		"address that clients' ports listen on, such as 0.0.0.0; beyond the loopback it needs --password-file")
	f.StringVar(&o.Announce, "announce-host", "",
		"host that Sentinels tell clients (default: --host; for 0.0.0.0 the address of this machine)")
	f.StringVar(&o.PasswordFile, "password-file", "", "file with the password for clients")
	f.IntVar(&o.SentinelPort, "sentinel-port", 0,
		"port of the first Sentinel (default: 10000 above --port, or any that is free)")
	f.BoolVar(&background, "background", false, "return when the replicas accept commands, and let them run")
	f.BoolVar(&stop, "stop", false, "end the replicas of this --port or --state-dir")
	c.MarkFlagsMutuallyExclusive("background", "stop")
	f.StringVar(&o.JSON, "json", "", "file that always says which replicas run where, for programs")
	f.StringVar(&o.StateDir, "state-dir", "", "directory for the data (default: one for each port, in "+
		"~/.local/state/paxoskv)")
	f.BoolVar(&o.Forget, "memory", false, "keep the data in memory: it survives dead processes, but not "+
		"the end of this command")
	usage.GroupFlags(c, "Common", "port state-dir memory background stop json")
	usage.GroupFlags(c, "Clients", "host password-file sentinel-port announce-host")
	return c
}

// runInBackground re-executes this command as a daemon, and returns when its replicas are ready.
func runInBackground(program string) error {
	c := exec.Command(program, append(os.Args[1:], "--background=false")...)
	c.Env = usage.Environ
	c.Stderr, c.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Setsid: true}
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		return err
	}
	if n, err := io.Copy(os.Stdout, out); n > 0 || err != nil {
		return err
	}
	_ = c.Wait()
	return admin.Exit(1) // the child has printed its error
}

// stopCommand returns the command that ends the replicas of this one.
func stopCommand(c *cobra.Command, o local.Config) string {
	const line = "paxoskv local --stop"
	if c.Flags().Changed("state-dir") {
		dir, _ := filepath.Abs(o.StateDir) // the replicas have opened it
		if strings.ContainsAny(dir, " \t\n\"'\\$`&|;<>()*?[]#~!{}") {
			dir = "'" + strings.ReplaceAll(dir, "'", `'\''`) + "'"
		}
		return line + " --state-dir " + dir
	}
	if c.Flags().Changed("port") {
		return fmt.Sprint(line, " --port ", o.Port)
	}
	return line
}

// stopLocal ends the replicas of a state directory or a port, also if they have --memory.
func stopLocal(o local.Config) error {
	dirs, where := []string{o.StateDir}, "with its data in "+o.StateDir
	if o.StateDir == "" {
		inMemory, _ := defaultState(o.Port, true) // it cannot fail
		onDisk, _ := defaultState(o.Port, false)  // without a home there is none
		dirs = []string{inMemory, onDisk}
		where = fmt.Sprintf("on port %d with the default state directory", o.Port)
	}
	for _, dir := range dirs {
		if ran, err := local.Stop(dir); ran || err != nil {
			return err
		}
	}
	return fmt.Errorf("no `paxoskv local` runs %s: give the --state-dir or the --port of its start",
		where)
}

// leaveTerminal redirects the output to /dev/null, so that the parent stops waiting.
func leaveTerminal() {
	logs.Flush()
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return
	}
	defer null.Close()
	for fd := 1; fd <= 2; fd++ {
		_ = unix.Dup3(int(null.Fd()), fd, 0)
	}
}

// defaultState returns the default state directory for the replicas with this base port.
func defaultState(port int, memory bool) (string, error) {
	if memory {
		return fmt.Sprintf("/dev/shm/paxoskv-%d-%d", os.Getuid(), port), nil
	}
	if state := os.Getenv("XDG_STATE_HOME"); state != "" {
		return filepath.Join(state, "paxoskv", strconv.Itoa(port)), nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("%w: name a directory for the data with --state-dir", err)
	}
	return filepath.Join(home, ".local/state/paxoskv", strconv.Itoa(port)), nil
}

// printLocal prints how to use the replicas. end is a way to end them.
func printLocal(o local.Config, serving []local.Replica, end string) {
	var sentinels []string
	for _, r := range serving {
		sentinels = append(sentinels, r.Sentinel)
	}
	cli := func(i int) string {
		host, port, _ := net.SplitHostPort(serving[i%len(serving)].Addr)
		line := "redis-cli"
		if host != "127.0.0.1" {
			line += " -h " + host
		}
		if o.PasswordFile != "" {
			line += " --askpass"
		}
		return line + " -p " + port
	}
	some, try := "Two of three", ""
	if len(serving) == local.Replicas {
		some, try = "Three", fmt.Sprintf(`Kill one, and the others go on. It comes back by itself:

  kill -9 %d
  %s GET greeting

`, serving[0].PID, cli(2))
	}
	fmt.Fprintf(logs.Stdout, `%s replicas run here, and any of them takes any command:

  %s SET greeting hello
  %s GET greeting
  paxoskv admin status --id 1

%sClients with Sentinel support ask for "mymaster" at these ports, or at
%s.
The data is in %s.
%s or `+"`kill %d`"+` ends the replicas.
`, some, cli(0), cli(1), try, strings.Join(sentinels, ", "), o.StateDir, end, os.Getpid())
}

package admin

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/cli"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/statustext"
	"wirepaxos/paxos/watch"
)

// statusFlags are those of "admin status".
type statusFlags struct {
	asJSON, check, details bool
	group                  uint16
}

func newAdminStatus() *cobra.Command {
	var o statusFlags
	c := &cobra.Command{
		Use:   "status [SOCKET|ADDRESS...]",
		Short: "Show whether the cluster is healthy, and the state of each member",
		Long: `Prints a verdict, a row for each member, how many more machines may fail, and the
cause of each fault. Any member can answer, and adds its own health warnings
(operations.md, "The status"). ADDRESS is a member's --http address.

With --check the exit status is the verdict:

  0  well      the cluster serves, and every voter is ok; spares do not count
  1  degraded  it serves, but needs attention: for example, a voter is down
  2  down      clients get no answer, or this member is cut off from the leader
  3  unknown   the process does not answer, is starting, or is too old to tell

Without it the exit status is 1 if a process does not answer, and else 0.`,
		Example: `  wirepaxos admin status
  wirepaxos admin status kv1.example:9464 --check`,
	}
	find := addFinder(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		sources, err := find.sources(args)
		if err != nil && o.check {
			return o.print([]control.ProcessAnswer{{Error: err.Error()}})
		}
		if err != nil {
			return err
		}
		return o.print(askAll(c.Context(), sources, o.group))
	}
	f := c.Flags()
	f.BoolVar(&o.asJSON, "json", false, "print what the processes answered, as one JSON array")
	f.BoolVar(&o.check, "check", false,
		"exit with 0 if well, 1 if degraded, 2 if down, 3 if unknown")
	f.BoolVar(&o.details, "details", false, "add ballots, promises, and the last changes of leader")
	addGroup(c, &o.group)
	return c
}

// print prints the answers, and returns the command's outcome.
func (o *statusFlags) print(answers []control.ProcessAnswer) error {
	text := stdout
	if o.asJSON {
		text = io.Discard
		if err := cli.PrintJSON(answers); err != nil {
			return err
		}
	}
	verdict := statustext.PrintHealth(text, answers)
	if o.details {
		fmt.Fprintln(text)
		statustext.PrintLeadership(text, answers)
	}
	silent := slices.ContainsFunc(answers,
		func(a control.ProcessAnswer) bool { return a.Error != "" })
	switch {
	case o.check && verdict != control.Well:
		return Exit(verdict)
	case silent && o.asJSON:
		return control.Failed("not every process answered")
	case silent:
		return Exit(1) // the text has said why
	}
	return nil
}

// askAll asks sockets and HTTP addresses concurrently, and keeps their order.
func askAll(ctx context.Context, sources []string, group uint16) []control.ProcessAnswer {
	answers := make([][]control.ProcessAnswer, len(sources))
	var asking sync.WaitGroup
	for i, source := range sources {
		asking.Go(func() {
			if url, ok := asURL(source); ok {
				answers[i] = askURL(ctx, url, group)
			} else {
				answers[i] = control.AskProcesses([]string{source}, group)
			}
		})
	}
	asking.Wait()
	return slices.Concat(answers...)
}

// asURL returns the URL of an argument that is one, or is an address such as that of --http.
func asURL(word string) (url string, ok bool) {
	if isURL(word) {
		return word, true
	}
	_, port, _ := net.SplitHostPort(word) // without a port it is no address
	_, err := strconv.ParseUint(port, 10, 16)
	return "http://" + word, err == nil && !isSocket(word)
}

func askURL(ctx context.Context, url string, group uint16) []control.ProcessAnswer {
	s, err := watch.NewSources([]string{url})
	if err != nil {
		return []control.ProcessAnswer{{Socket: url, Error: err.Error()}}
	}
	answers := slices.DeleteFunc(s.Ask(ctx), func(a control.ProcessAnswer) bool {
		return group != 0 && a.Status != nil && a.Status.Group != group
	})
	if len(answers) == 0 {
		return []control.ProcessAnswer{{Socket: url,
			Error: fmt.Sprintf("%s: no process there runs group %d", url, group)}}
	}
	return answers
}

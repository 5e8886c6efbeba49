package admin

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

func newAdminVerify() *cobra.Command {
	var asJSON bool
	var group, keep uint16
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "verify [SOCKET]",
		Short: "Compare all replicas now, and scrub the files of one",
		Long: `Compares the states of all replicas while they go on serving, and scrubs the log
and the checkpoint of the node that is asked. A replica that differs from the
majority is repaired from a snapshot. The exit status is 0 only if all replicas
answered and are the same, and no damage is left on this node.` + usage.More +
			`The command puts a marker into the log. Each replica digests its state at that
marker, and the digests are compared. Where the application has no digest, the
logs alone are compared.

A replica that differs from a majority refuses its clients, keeps its files in a
subdirectory of its state directory, and installs a snapshot. If no state has a
majority, the replicas refuse their clients and nothing is replaced. --keep then
says whose state is right: every replica with another one installs it.

The scrub heals damage from memory. A process without a learner only scrubs.`,
		Example: "  wirepaxos admin verify",
		Args:    cobra.MaximumNArgs(1),
	}
	addFinder(c).run(0, func(sockets, _ []string) error {
		request := "verify"
		if c.Flags().Changed("keep") {
			request += fmt.Sprint(" keep=", keep)
		}
		deadline := time.Now().Add(timeout)
		v, logs, err := awaitVerification(sockets[0], request, group, timeout)
		if err == nil {
			err = awaitScrubs(sockets[0], group, deadline, v)
		}
		switch {
		case err != nil:
			return control.Failed("%w", err)
		case !asJSON:
			printDisks(stdout, v.Disks)
			return cmp.Or(printVerification(stdout, v, logs), diskError(v.Disks))
		}
		if err := cli.PrintJSON(v); err != nil {
			return err
		}
		return cmp.Or(verificationError(v, logs), diskError(v.Disks))
	})
	f := c.Flags()
	f.Uint16Var(&keep, "keep", 0, "replica whose state is correct; overrides the majority")
	f.DurationVar(&timeout, "timeout", 5*time.Minute, "how long to wait for digests and scrub")
	f.BoolVar(&asJSON, "json", false, "print the result as JSON")
	f.Uint16Var(&group, "group", 0, "group to compare, where the process runs several")
	return c
}

const (
	verifyPoll     = 20 * time.Millisecond
	verifyProgress = 5 * time.Second // between two lines on standard error
	logsTimeout    = 3 * time.Second // learners send their hashes several times a second
)

// awaitVerification starts a consistency check and waits for its result. logs is the learner's
// delivered watermark at the start.
func awaitVerification(socket, request string, group uint16, timeout time.Duration) (
	v *control.Verification, logs paxos.Instance, err error) {
	began, told := time.Now(), time.Duration(0)
	for first := true; ; first = false {
		v = new(control.Verification)
		if err := control.Ask(socket, control.ForGroup(request, group), v); err != nil {
			return nil, 0, err
		}
		if first {
			logs, request = v.Watermark, fmt.Sprint("verify after=", v.After)
		}
		waited := time.Since(began)
		compared := !v.HasDigest && (verificationError(v, logs) == nil || waited > logsTimeout)
		if v.Final || compared || len(v.Trouble) > 0 || waited > timeout {
			return v, logs, nil
		}
		if waited-told >= verifyProgress {
			told = waited
			fmt.Fprintf(stderr, "waiting for the digests, %.0f s so far\n", waited.Seconds())
		}
		time.Sleep(verifyPoll)
	}
}

// awaitScrubs updates v.Disks until their scrubs have ended.
func awaitScrubs(socket string, group uint16, deadline time.Time, v *control.Verification) error {
	request := control.ForGroup(fmt.Sprint("verify after=", v.After), group)
	for told := time.Now(); ; time.Sleep(verifyPoll) {
		i := slices.IndexFunc(v.Disks, func(d control.DiskStatus) bool { return d.Scrubbing })
		if i < 0 || time.Now().After(deadline) {
			return nil
		}
		if d := v.Disks[i]; time.Since(told) >= verifyProgress {
			told = time.Now()
			fmt.Fprintf(stderr, "node %d is scrubbing: %d MB read since its start, %d damaged "+
				"files to heal\n", d.ID, d.ScrubbedBytes/1e6, d.DamagesFound-d.DamagesHealed)
		}
		var next control.Verification
		if err := control.Ask(socket, request, &next); err != nil {
			return err
		}
		v.Disks = next.Disks
	}
}

// printDisks prints the recent damage of each node, and the result of its scrub.
func printDisks(to io.Writer, disks []control.DiskStatus) {
	for _, d := range disks {
		for _, one := range d.Damages {
			fmt.Fprintf(to, "node %d, %s: %s; healed: %s\n", d.ID, one.Found, one.What,
				cmp.Or(one.Healed, "not yet"))
		}
		if diskError([]control.DiskStatus{d}) == nil {
			fmt.Fprintf(to, "node %d has scrubbed its files: they are intact\n", d.ID)
		}
	}
}

// diskError returns a Failure unless all scrubs have ended and left no damage.
func diskError(disks []control.DiskStatus) error {
	for _, d := range disks {
		switch {
		case d.Scrubbing:
			return control.Failed("the scrub of node %d takes longer than --timeout: it goes "+
				"on, and `wirepaxos admin status --json` has the result under \"disks\"", d.ID)
		case d.DamagesHealed < d.DamagesFound:
			return control.Failed("node %d has damage that is not healed yet: keep it running "+
				"(RUNBOOK.md, \"WirepaxosDamage\")", d.ID)
		}
	}
	return nil
}

// printVerification prints a line for each learner, then the conclusion, or returns a Failure.
// Without state digests, logs is the instance below which the learners' logs must agree.
func printVerification(to io.Writer, v *control.Verification, logs paxos.Instance) error {
	if len(v.Learners) == 0 {
		return nil // the process has only acceptors
	}
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "learner\tsame log below\tdigest\tstate")
	for _, l := range v.Learners {
		note := ""
		if l.Copied {
			note = " (a recent copy: no independent vote)"
		}
		fmt.Fprintf(w, "%d\t%d\t%s\t%s%s\n", l.ID, l.Agreed, cmp.Or(l.Digest, "-"), l.State, note)
	}
	w.Flush()
	if err := verificationError(v, logs); err != nil {
		return err
	}
	if v.HasDigest {
		fmt.Fprintf(to, "replicas %v have the same state at instance %d\n",
			learnersIn(v, control.StateMatches), v.Instance)
	} else {
		fmt.Fprintf(to, "all learners have the same log below instance %d; the application has no "+
			"digest, so its state is not compared\n", logs)
	}
	return nil
}

// verificationError returns a Failure unless all replicas were found to be the same.
func verificationError(v *control.Verification, logs paxos.Instance) error {
	lags := func(l control.VerifiedLearner) bool { return l.Agreed < logs }
	wrong, missing := learnersIn(v, control.StateDiffers), learnersIn(v, control.StateMissing)
	switch {
	case len(v.Trouble) > 0:
		return control.Failed("%s", v.Trouble[0])
	case !v.HasDigest && slices.ContainsFunc(v.Learners, lags):
		return control.Failed("not every log could be compared up to instance %d: those learners "+
			"are down, far behind, or of an older version", logs)
	case len(wrong) > 0:
		return control.Failed("replicas %v differed from %v at instance %d: they refuse clients "+
			"until they have installed a snapshot (RUNBOOK.md, \"WirepaxosReplicasDiffer\")",
			wrong, learnersIn(v, control.StateMatches), v.Instance)
	case v.Differ:
		return control.Failed("the states at instance %d differ and none has a majority, so these "+
			"replicas refuse clients: start those that are down, or choose one with --keep NODE",
			v.Instance)
	case v.HasDigest && !v.Final:
		return control.Failed("no result yet: the cluster has no quorum, or the digests take " +
			"longer than --timeout")
	case len(missing) > 0:
		return control.Failed("replicas %v sent no digest: they are down, catching up, or of an "+
			"older version", missing)
	}
	return nil
}

func learnersIn(v *control.Verification, state control.VerifiedState) (ids []paxos.NodeID) {
	for _, l := range v.Learners {
		if l.State == state {
			ids = append(ids, l.ID)
		}
	}
	return ids
}

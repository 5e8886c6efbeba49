package move

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// lastCheck advises switching over only if the store is known to have all writes.
func (f *follower) lastCheck(summary string) error {
	name := f.source.name
	source, err := f.ownReplication()
	if err != nil { // the source may have closed a link that was idle
		source, err = f.ownReplication()
	}
	if err != nil {
		return f.errUnasked(err, summary)
	}
	if f.inCluster { // a slot that moves away looks like deletions
		if err := checkShard(f.control); err != nil {
			return fmt.Errorf("the cluster may have changed: %w", err)
		}
	}
	if err := f.checkLaterWrites(source, summary); err != nil {
		return err
	}
	switch {
	case source.primary == "" || f.doubt == nil || f.caughtUp:
		f.printf("done: %s; switch the clients over now", summary)
	case source.linkDown || !f.forewarned:
		return errWhole{fmt.Errorf("the replica %s may have lost its master, which cannot be "+
			"asked (%w); %s, but perhaps not the master's last writes: %s. If it has, the "+
			"import is complete; %s", name, f.doubt, summary, checkLastWrite, importAgain)}
	default:
		f.printf("done: %s; that is all that the replica %s has, but its master cannot be asked "+
			"(%v): %s", summary, name, f.doubt, checkLastWrite)
	}
	return nil
}

func (f *follower) errUnasked(err error, summary string) error {
	return errWhole{fmt.Errorf("cannot ask %s for later writes: %w; %s, which is all if its "+
		"clients were stopped before Ctrl-C", f.source.name, err, summary)}
}

// checkLaterWrites fails if the source has writes that the store is missing. Deletions do not
// count, since the source replicates one for each expired key.
func (f *follower) checkLaterWrites(source replication, summary string) error {
	for goal := f.lastOffset(source); f.applied < goal; {
		var stalled <-chan time.Time
		if f.applied >= source.offset { // the rest has yet to come from the master
			stalled = time.After(stallTimeout)
		}
		select {
		case <-stalled:
			return errPartial(f.errStalled(source, goal), summary)
		case s := <-f.steps:
			if slices.ContainsFunc(s.commands, isClientWrite) {
				return errWhole{fmt.Errorf("clients still write to %s; %s, but not those writes: "+
					"stop the clients, and import again with --flush",
					cmp.Or(source.primary, f.source.name), summary)}
			}
			f.applied = s.offset
			if f.applied < goal && s.err != nil {
				return f.errUnasked(s.err, summary)
			}
		}
	}
	return nil
}

func isClientWrite(args []string) bool {
	return isWrite(args) && args[0] != "DEL" && args[0] != "UNLINK"
}

// errPartial describes a store whose source has stopped sending.
func errPartial(why error, summary string) error {
	return errWhole{fmt.Errorf("%w; %s: all up to some moment, but perhaps not the last writes",
		why, summary)}
}

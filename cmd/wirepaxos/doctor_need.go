package main

import (
	"fmt"
	"slices"
	"strings"

	"wirepaxos/dataplane/doctor"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/host"
)

func (h *holdFlags) need() *doctor.Need {
	return &doctor.Need{LockMemory: h.memory, DMALatency: h.latency, FIFO: h.fifo, Nice: h.nice}
}

// logDir returns the directory of the nodes' WALs, or "" if the cluster has none.
func logDir(f *cluster.File, state string) string {
	if f.Storage != cluster.StorageWAL {
		return ""
	}
	return state
}

// checkStrict returns an error if --strict is set and the doctor finds anything that is not green.
// What the doctor could not check does not stop a node.
func (o *nodeFlags) checkStrict(files []*cluster.File, ids []uint16) error {
	if !o.strict {
		return nil
	}
	need := o.hold.need()
	need.LogDir = logDir(files[0], o.state)
	for _, f := range files {
		ends, err := host.EndpointsOf(f, ids)
		if err != nil {
			return err
		}
		host.AddNeed(need, f, ends, len(files))
	}
	page := doctor.Examine(need, doctor.ThisMachine())
	page.Lines = slices.DeleteFunc(page.Lines, func(l doctor.Line) bool { return l.Unknown })
	if bad := page.Count(doctor.Red) + page.Count(doctor.Yellow); bad > 0 {
		source := "--config " + o.source.Config
		if o.source.List != "" {
			source = "--peers " + o.source.List
		}
		all := fmt.Sprintf("wirepaxos doctor %s --id %s", source,
			strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ","))
		if o.group != 0 {
			all += fmt.Sprintf(" --group %d", o.group)
		}
		return fmt.Errorf("--strict: the doctor has %d lines that are not green, the first: %v "+
			"(`%s` shows all)", bad, page.First(), all)
	}
	return nil
}

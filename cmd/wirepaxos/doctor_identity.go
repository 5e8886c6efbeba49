package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"wirepaxos/dataplane/doctor"
	"wirepaxos/paxos/cluster"
)

// identityLines reports the acceptors among some endpoints that would start without a vote, since
// their identity is not in the state directory.
func identityLines(f *cluster.File, ends []cluster.Endpoint, dir string) (lines []doctor.Line) {
	_, err := os.ReadDir(dir)
	grade := doctor.Red
	if errors.Is(err, fs.ErrPermission) { // the node may run as another user
		grade = doctor.Yellow
	}
	for _, e := range ends {
		for _, n := range e.Nodes {
			fix := f.MissingIdentity(dir, n)
			if fix != "" {
				what := fmt.Sprintf("node %d identity", n.ID)
				lines = append(lines, doctor.Line{Grade: grade, What: what,
					Text: "not found in " + dir + ", and an acceptor needs it to vote", Mend: fix})
			}
		}
	}
	return lines
}

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"wirepaxos/dataplane/doctor"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/seal"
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
			fix := node.MissingIdentity(f, dir, n)
			if fix != "" {
				what := fmt.Sprintf("node %d identity", n.ID)
				lines = append(lines, doctor.Line{Grade: grade, What: what,
					Text: "not found in " + dir + ", and an acceptor needs it to vote", Mend: fix})
			}
		}
	}
	return lines
}

// keyLines returns a line about the key file, if there is one.
func keyLines(path string) []doctor.Line {
	if path == "" {
		return nil
	}
	_, err := seal.Load(path)
	if err == nil {
		return []doctor.Line{{Grade: doctor.Green, What: "key", Text: path + " is a key file"}}
	}
	line := doctor.Line{Grade: doctor.Red, What: "key", Text: err.Error(),
		Mend: "give this machine the cluster's key file, readable only by the node's user"}
	if errors.Is(err, fs.ErrPermission) { // the node may run as another user
		line.Grade = doctor.Yellow
	}
	return []doctor.Line{line}
}

package node

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

// AnswerVerify handles "verify" and returns a control.Verification. Without arguments, or with
// "keep=NODE", it starts a consistency check and a scrub. With "after=NUMBER" it reports their
// progress.
func (p *Process) AnswerVerify(args []string) (any, error) {
	name, text, _ := strings.Cut(strings.Join(args, " "), "=")
	number, err := strconv.ParseUint(text, 10, 64)
	isKnown := name == "keep" || name == "after"
	if name != "" && (err != nil || !isKnown) {
		return nil, fmt.Errorf("verify %s: want keep=NODE, after=NUMBER or nothing",
			strings.Join(args, " "))
	}
	id, r := p.verifiedLearner()
	if r == nil && (name == "keep" || len(p.scrubbers) == 0) {
		return nil, errors.New("this process has no learner: ask that of a replica")
	}
	if name != "after" {
		for _, s := range p.scrubbers {
			s.request()
		}
	}
	answer := &control.Verification{Node: id, Final: r == nil, Disks: p.diskStatus()}
	if r == nil {
		return answer, nil
	}
	answer.HasDigest = r.verifier.machine != nil
	late := p.inspectOnce(func() {
		answer.After, err = number, nil
		if name != "after" {
			answer.After, err = p.node.beginCheck(r, name == "keep", number)
		}
		p.node.readVerification(answer, r)
	})
	if late != nil {
		return nil, late
	}
	p.Prompt()
	return answer, err
}

// verifiedLearner returns a local learner, if possible one whose application has a digest.
func (p *Process) verifiedLearner() (id paxos.NodeID, found *learnerRole) {
	for _, r := range p.node.roles.learners {
		if found == nil || r.verifier.machine != nil {
			id, found = r.node, r
		}
	}
	return id, found
}

package statustext

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"wirepaxos/paxos/control"
	"wirepaxos/paxos/seal"
)

// PrintKeys prints, for each process, the key that authenticated each node's last frame, how many
// callers use each key, and which lines of the key file are still needed. It reports whether all
// processes answered.
func PrintKeys(to io.Writer, answers []control.ProcessAnswer) (all bool) {
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	group := groupColumn(answers)
	all = true
	unused := false // some line may go
	for _, a := range answers {
		switch {
		case a.Status == nil:
			all = false
			fmt.Fprintln(w, a.Error)
			continue
		case a.Status.Keys == nil:
			fmt.Fprintf(w, "%s%s\thas no key file\n", group(&a), a.Socket)
			continue
		}
		sends := "unencrypted"
		if a.Status.Encrypted {
			sends = "encrypted"
		}
		fmt.Fprintf(w, "%s%s\tsends\t%s\n", group(&a), a.Socket, sends)
		used := map[string]bool{}
		for _, s := range a.Status.Seals {
			if isUnusedClient(a.Status, &s) {
				continue
			}
			line := cmp.Or(s.Key, "not heard since the keys changed")
			used[s.Key] = true
			fmt.Fprintf(w, "%s%s\tnode %d\t%s\t%s\n", group(&a), a.Socket, s.Node, s.Address, line)
		}
		for _, line := range a.Status.Keys {
			if n := a.Status.Callers[line]; n > 0 {
				fmt.Fprintf(w, "%s%s\tcallers\t%d in the last minute\t%s\n", group(&a), a.Socket, n,
					line)
			}
		}
		for _, line := range a.Status.Keys[1:] {
			state := "may go: every node sends with another key"
			switch {
			case used[line]:
				state = "must stay: a node still sends with it"
			case a.Status.Callers[line] > 0:
				state = "must stay: a caller still uses it"
			case used[""]: // for example, acceptors never send to each other
				state = "may go if the nodes that were not heard send with another key"
			}
			unused = unused || (!used[line] && a.Status.Callers[line] == 0)
			fmt.Fprintf(w, "%s%s\tline %q\t%s\n", group(&a), a.Socket, line, state)
		}
	}
	w.Flush()
	if unused {
		fmt.Fprint(to, nextKeyStep)
	}
	return all
}

// nextKeyStep explains a line that may go. A process cannot tell a key that is no longer in use
// from one that is not yet.
const nextKeyStep = `
The next step depends on the key in a line that may go:
- The new key: keep it. Once all machines take it, swap "send" and "take", and reload.
- The old key: once all machines say that it may go, delete the line, and reload.
`

// isUnusedClient reports whether a node is only an id that clients without an address may take, and
// none has while this process runs. A list of peers reserves nine of those.
func isUnusedClient(s *control.Status, node *control.SealStatus) bool {
	wasHeard := func(p control.PeerStatus) bool { return p.Node == node.Node && p.Heard }
	return strings.HasPrefix(node.Address, "client ") && node.Heard == seal.Heard{} &&
		!slices.ContainsFunc(s.Peers, wasHeard)
}

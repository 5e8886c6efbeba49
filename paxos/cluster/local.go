package cluster

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
)

// Replicas returns replicas and a client without addresses. The replicas are clients too, so that
// programs on their machines can submit values.
func Replicas(replicas int) []Node {
	nodes := make([]Node, replicas+1)
	for i := range nodes {
		nodes[i] = NewNode(uint16(i+1), Replica|Client)
	}
	nodes[replicas].Roles = Client
	return nodes
}

// LocalFile returns a cluster of replicas and a client, each with a UDP port of 127.0.0.1.
func LocalFile(replicas int) (*File, error) {
	port, err := FreePorts(replicas + 1)
	if err != nil {
		return nil, err
	}
	f := New()
	f.Transport = TransportUDP
	f.Nodes = Replicas(replicas)
	for i := range f.Nodes {
		f.Nodes[i].IP, f.Nodes[i].Port = netip.AddrFrom4([4]byte{127, 0, 0, 1}), port+uint16(i)
	}
	return f, nil
}

// StartText lists the commands that start the nodes of the file at path. For a cluster in memory
// it says what a restart costs.
func StartText(f *File, program, path, state string) string {
	var b strings.Builder
	program = Quote(program)
	b.WriteString("Run each of these in a shell of its own, in any order:\n\n")
	sockets := ""
	for _, n := range f.Nodes {
		if n.Roles == Client {
			fmt.Fprintf(&b, "  %s client --config %s --id %d --duration 5s\n", program,
				Quote(path), n.ID)
			continue
		}
		socket := Quote(filepath.Join(state, fmt.Sprintf("node%d.sock", n.ID)))
		sockets += " " + socket
		fmt.Fprintf(&b, "  %s replica --config %s --id %d --state-dir %s --control %s\n", program,
			Quote(path), n.ID, Quote(state), socket)
	}
	fmt.Fprintf(&b, "\nThis shows whether the cluster is well:\n\n  %s admin status%s\n",
		program, sockets)
	if f.Storage == StorageMemory {
		replicas := len(f.Acceptors())
		fmt.Fprintf(&b, "\nPromises are kept in memory. The others let a replica that restarts vote "+
			"again, one at a\ntime. If %d of %d restart at once, the cluster has stopped: make a new "+
			"one with this command.\n", replicas/2+replicas%2, replicas)
	}
	return b.String()
}

// Quote quotes a word for the shell.
func Quote(word string) string {
	if word != "" && !strings.ContainsFunc(word, func(c rune) bool {
		return !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' ||
			strings.ContainsRune("_-./:,=+%@", c))
	}) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// LocalState returns the state directory that `wirepaxos cluster new --local` makes beside a
// cluster file.
func LocalState(file string) string {
	return strings.TrimSuffix(file, filepath.Ext(file)) + ".state"
}
